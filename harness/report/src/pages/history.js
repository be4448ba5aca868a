// Draws a history: lanes of processes, bars for operations, and the order through them.
const OUTCOMES = ["ok", "fail", "info"];

// Returns the function that chooses an operation by the position of one of its events.
function drawHistory(root, chosenEvents) {
  const around = dataOf(root);
  let data = around;
  const LANE = 48, BAR = 34, MARGIN = 26, NAMES = 92;
  const LABEL = -3, POINT = 9; // within a bar, from its middle: the text above, the order below
  const [stage, lanes, names, detail, overview, search] =
    [".stage", ".lanes", ".names", ".detail", ".overview", "input"].map((name) => root.querySelector(name));
  const hidden = new Set();
  const violation = around.operations.find((operation) => operation.impossible) ?? around.operations.findLast((operation) => operation.core);
  // The panel of the violation takes its share of the width from the start.
  detail.hidden = !violation;
  // Pixels a column: a short history fills the width.
  let unit = Math.min(120, Math.max(26, (stage.clientWidth - NAMES - 60) / Math.max(1, data.columns)));
  let chosen;

  const x = (column) => 12 + column * unit;
  const visible = () => stage.clientWidth - NAMES;
  const y = (lane) => MARGIN + lane * LANE + LANE / 2;
  const end = (operation) => operation.to < 0 ? data.columns : operation.to;
  const height = () => MARGIN + data.processes.length * LANE + 14;

  // The points of the order, in columns: between the events around them. And the column in which the next operation of the
  // same lane begins: a label may go as far.
  let points, placeInOrder, nextOf;
  function take(next) {
    data = next;
    chosen = -1;
    points = data.order.map(([operation, column, place]) => ({ operation, column, place }));
    placeInOrder = new Map(points.map((point, place) => [point.operation, place]));
    nextOf = new Map();
    const latest = new Map();
    data.operations.forEach((operation, number) => {
      if (latest.has(operation.lane)) nextOf.set(latest.get(operation.lane), operation.from);
      latest.set(operation.lane, number);
    });
  }
  take(around);

  const sentence = root.querySelector(".whole");
  const firstSentence = sentence.textContent;
  const packed = root.querySelector(".packed");
  let all = null;

  // Shows the operations around one that the page has packed.
  function show(number) {
    sentence.textContent = `Showing the operations around number ${(number + 1).toLocaleString("en")} of ${all.length.toLocaleString("en")}.`;
    detail.hidden = true;
    take(windowAt(all, number, around));
    drawNames();
    draw();
  }

  // Goes to a place of the whole history, as a part of it.
  async function goTo(place) {
    const [from, to] = data.shown;
    if (packed && (place < from || place > to)) {
      all ??= await unpack(packed);
      const first = all.invoked.findIndex((event) => event >= place * all.events);
      const number = first < 0 ? all.length - 1 : first;
      show(number);
      // That gives the place an address.
      return choose(data.operations.findIndex((operation) => operation.at[0] === all.invoked[number]));
    }
    const [begin, end] = data.shown;
    const within = Math.min(1, Math.max(0, (place - begin) / Math.max(1e-9, end - begin)));
    stage.scrollLeft = x(within * data.columns) - visible() / 2;
  }

  const isFound = (operation) => search.value !== "" &&
    (operation.what + operation.facts.map((fact) => fact[1]).join(" ")).toLowerCase().includes(search.value.toLowerCase());

  function drawNames() {
    names.replaceChildren();
    names.setAttribute("width", NAMES);
    names.setAttribute("height", height());
    data.processes.forEach((process, lane) =>
      make(names, "text", { x: NAMES - 10, y: y(lane) + 4, "text-anchor": "end", class: "lane-name" }, process));
  }

  function fitted(text, width) {
    const letters = Math.floor((width - 8) / 6.6);
    if (text.length <= letters) return text;
    return letters < 4 ? "" : text.slice(0, letters - 1) + "…";
  }

  function drawOperation(parent, operation, number) {
    const [left, right] = [x(operation.from), x(end(operation))];
    const top = y(operation.lane) - BAR / 2;
    const width = Math.max(3, right - left);
    const classes = ["operation", OUTCOMES[operation.outcome]];
    if (operation.core) classes.push("core");
    if (operation.impossible) classes.push("impossible");
    if (number === chosen) classes.push("chosen");
    if (isFound(operation)) classes.push("found");
    const group = make(parent, "g", { class: classes.join(" "), "data-operation": number });
    make(group, "rect", { class: "bar", x: left, y: top, width, height: BAR });
    if (operation.outcome === 2) {
      make(group, "path", { d: `M${right},${top}H${left + 4}q-4,0 -4,4v${BAR - 8}q0,4 4,4H${right}` });
    }
    if (operation.impossible) make(group, "line", { class: "answer", x1: right, x2: right, y1: top - 4, y2: top + BAR + 4 });
    make(group, "title", {}, operation.what);
    const text = (operation.impossible ? "✗ " : "") + operation.what;
    const seen = Math.max(left, stage.scrollLeft);
    const room = x(nextOf.get(number) ?? data.columns + 4) - 4;
    make(group, "text", { x: seen + 6, y: y(operation.lane) + LABEL }, fitted(text, Math.max(left + width, room) - seen));
  }

  function draw() {
    const width = x(data.columns) + 40;
    lanes.replaceChildren();
    lanes.setAttribute("width", width);
    lanes.setAttribute("height", height());
    const first = (stage.scrollLeft - 200) / unit;
    const last = (stage.scrollLeft + visible() + 200) / unit;
    data.processes.forEach((_, lane) => {
      if (lane % 2 === 1) make(lanes, "rect", { class: "band", x: 0, y: y(lane) - LANE / 2, width, height: LANE });
    });
    data.faults.forEach(([from, to, what], number) => {
      const [left, right] = [x(from) - unit / 2, to < 0 ? width : x(to) - unit / 2];
      const band = make(lanes, "rect", { class: "fault", x: left, y: 2, width: Math.max(2, right - left), height: height() - 8 });
      make(band, "title", {}, what);
      // A label ends where the next one begins.
      const next = data.faults[number + 1];
      const room = next ? x(next[0]) - unit / 2 - Math.max(left, 0) : Infinity;
      make(lanes, "text", { class: "fault-text", x: Math.max(left, 0) + 4, y: 14 }, fitted(what, room));
    });
    for (const [column, skipped] of data.breaks) {
      if (column < first || column > last) continue;
      const at = x(column) - unit / 2;
      make(lanes, "line", { class: "break", x1: at, x2: at, y1: MARGIN - 8, y2: height() - 6 });
      make(lanes, "text", { class: "break-text", x: at + 4, y: 14 }, `⋯ ${skipped.toLocaleString("en")} events are not shown`);
    }
    if (data.failedAt >= 0) {
      const at = x(data.failedAt);
      make(lanes, "line", { class: "failed-at", x1: at, x2: at, y1: 6, y2: height() - 6 });
    }
    data.operations.forEach((operation, number) => {
      const isNear = end(operation) >= first && operation.from <= last;
      if (isNear && !hidden.has(operation.outcome)) drawOperation(lanes, operation, number);
    });
    const near = points.filter((point) => point.column >= first - 60 && point.column <= last + 60);
    if (near.length > 0) {
      const lane = (point) => y(data.operations[point.operation].lane) + POINT;
      const path = near.map((point, place) => {
        const [px, py] = [x(point.column), lane(point)];
        if (place === 0) return `M${px},${py}`;
        const [bx, by] = [x(near[place - 1].column), lane(near[place - 1])];
        const middle = (bx + px) / 2;
        return by === py ? `L${px},${py}` : `C${middle},${by} ${middle},${py} ${px},${py}`;
      });
      make(lanes, "path", { class: "order", d: path.join("") });
      for (const point of near) make(lanes, "circle", { class: "point", cx: x(point.column), cy: lane(point), r: 4 });
    }
    drawOverview();
  }

  function drawOverview() {
    overview.replaceChildren();
    const count = data.density.length;
    overview.setAttribute("viewBox", `0 0 ${count} 34`);
    const most = Math.max(1, ...data.density);
    data.density.forEach((operations, place) => {
      const tall = operations / most * 28;
      make(overview, "rect", { x: place + .1, y: 32 - tall, width: .8, height: tall });
    });
    const scale = (fraction) => fraction * count;
    make(overview, "rect", { class: "shown", x: scale(data.shown[0]), y: 0,
      width: Math.max(.8, scale(data.shown[1] - data.shown[0])), height: 34 });
    if (data.failedFraction >= 0) {
      const at = scale(data.failedFraction);
      make(overview, "line", { class: "wrong", x1: at, x2: at, y1: 0, y2: 34, "vector-effect": "non-scaling-stroke" });
    }
  }

  function tell(number) {
    const operation = data.operations[number];
    detail.replaceChildren();
    put(detail, "h2", operation.what);
    const list = put(detail, "dl", "");
    const rows = [["client", data.processes[operation.lane]], ["ended", OUTCOMES[operation.outcome]], ...operation.facts];
    const place = placeInOrder.get(number);
    if (place !== undefined) rows.push(["in the order", `${(points[place].place + 1).toLocaleString("en")} of ${data.orderLength.toLocaleString("en")}`]);
    for (const [name, text] of rows) { put(list, "dt", name); put(list, "dd", text); }
    if (operation.impossible) put(detail, "p", "This result is the violation.", "cannot");
    detail.hidden = false;
  }

  function choose(number, isLed) {
    if (number < 0 || number >= data.operations.length) return;
    chosen = number;
    // The panel comes first, because it narrows the stage.
    tell(number);
    const operation = data.operations[number];
    // Of what is wrong the answer is looked at, and not the question.
    const place = operation.impossible ? Math.max(operation.from, end(operation) - 8) : operation.from;
    const [left, right] = [x(place), x(Math.min(end(operation), place + 8))];
    if (left < stage.scrollLeft + 20 || right > stage.scrollLeft + visible() - 20) {
      stage.scrollLeft = left - visible() / 2;
    }
    const top = y(operation.lane);
    if (top < stage.scrollTop + LANE || top > stage.scrollTop + stage.clientHeight - LANE) {
      stage.scrollTop = top - stage.clientHeight / 2;
    }
    draw();
    if (!isLed) chosenEvents(operation.at);
  }

  function neighbour(direction) {
    const place = placeInOrder.get(chosen);
    if (place !== undefined && points[place + direction]) return points[place + direction].operation;
    return chosen + direction;
  }

  function beside(direction) {
    const here = data.operations[chosen];
    let best = -1;
    data.operations.forEach((operation, number) => {
      if (operation.lane !== here.lane + direction) return;
      const distance = (other) => Math.abs(data.operations[other].from - here.from);
      if (best < 0 || distance(number) < distance(best)) best = number;
    });
    return best;
  }

  function zoom(factor) {
    const middle = (stage.scrollLeft + visible() / 2) / unit;
    unit = Math.min(120, Math.max(2, unit * factor));
    draw();
    stage.scrollLeft = middle * unit - visible() / 2;
    draw();
  }

  // Chooses the operation that begins at an event, wherever it is in the history.
  async function chooseAt(event, isLed) {
    const place = (drawn) => drawn.operations.findIndex((operation) => operation.at[0] === event);
    if (place(around) >= 0 && data !== around) {
      take(around);
      sentence.textContent = firstSentence;
      drawNames();
      draw();
    } else if (place(data) < 0 && packed) {
      all ??= await unpack(packed);
      if (all.invoked.includes(event)) show(all.invoked.indexOf(event));
    }
    choose(place(data), isLed);
  }

  const showViolation = () => violation && chooseAt(violation.at[0]);

  async function findNext() {
    const from = chosen + 1, count = data.operations.length;
    for (let step = 0; step < count; step++) {
      const number = (from + step) % count;
      if (isFound(data.operations[number])) return choose(number);
    }
    if (!packed || search.value === "") return;
    all ??= await unpack(packed);
    const wanted = search.value.toLowerCase();
    const number = all.what.findIndex((what) => what.toLowerCase().includes(wanted));
    if (number < 0) return;
    show(number);
    choose(data.operations.findIndex(isFound));
  }

  function close() {
    chosen = -1;
    detail.hidden = true;
    draw();
  }

  const outcomeButtons = OUTCOMES.map((name) => root.querySelector(`.legend .${name}`));
  function filter() {
    outcomeButtons.forEach((button, outcome) => button.setAttribute("aria-pressed", String(!hidden.has(outcome))));
    draw();
  }

  // In the address, an operation has the number of its first event.
  const numberOf = (operation) => operation ? String(operation.at[0] + 1) : "none";
  drawNames();
  const remember = address.register(root, ["find", "hide", "operation"], {
    save: () => root.closest("details:not([open])") ? [] : [
      ...search.value ? [["find", search.value]] : [],
      ...[...hidden].map((outcome) => ["hide", OUTCOMES[outcome]]),
      ...numberOf(data.operations[chosen]) === numberOf(violation) ? [] : [["operation", numberOf(data.operations[chosen])]],
    ],
    load(fields) {
      search.value = fields.get("find") ?? "";
      hidden.clear();
      for (const name of fields.getAll("hide")) if (OUTCOMES.includes(name)) hidden.add(OUTCOMES.indexOf(name));
      filter();

      close();
      const number = Number(fields.get("operation") ?? numberOf(violation));
      if (number > 0) chooseAt(number - 1, true);
    },
  });
  const remembered = (change, action) => async () => {
    await change();
    remember(action);
  };

  closers.push(() => {
    close();
    return remember;
  });
  const walk = (next) => remembered(() => choose(chosen < 0 ? 0 : next()), "keys");
  // Scrolls by the width of the stage. At the end of what is drawn, it goes on in the rest of a long history.
  const turn = (direction) => remembered(() => {
    const isAtEdge = direction < 0 ? stage.scrollLeft <= 0 : stage.scrollLeft + stage.clientWidth >= stage.scrollWidth - 1;
    if (!isAtEdge) return stage.scrollBy(direction * visible(), 0);
    return goTo(Math.min(1, Math.max(0, data.shown[direction < 0 ? 0 : 1] + direction * 1e-9)));
  }, "keys");
  listen(stage, {
    ArrowLeft: walk(() => neighbour(-1)), ArrowRight: walk(() => neighbour(1)),
    ArrowUp: walk(() => beside(-1)), ArrowDown: walk(() => beside(1)),
    "+": () => zoom(1.4), "=": () => zoom(1.4), "-": () => zoom(1 / 1.4), "−": () => zoom(1 / 1.4),
    v: remembered(showViolation),
    PageUp: turn(-1), PageDown: turn(1),
    Home: remembered(() => goTo(0), "keys"), End: remembered(() => goTo(1), "keys"),
  });
  root.querySelector(".closer").onclick = () => zoom(1.4);
  root.querySelector(".farther").onclick = () => zoom(1 / 1.4);
  const jump = root.querySelector(".jump");
  if (jump) jump.onclick = remembered(showViolation);
  search.addEventListener("input", remembered(draw, "typing"));
  search.addEventListener("keydown", (event) => { if (event.key === "Enter") remembered(findNext)(); });
  outcomeButtons.forEach((button, outcome) => {
    button.onclick = () => {
      if (!hidden.delete(outcome)) hidden.add(outcome);
      filter();
      remember();
    };
  });
  lanes.addEventListener("click", (event) => {
    const group = event.target.closest(".operation");
    if (!group) return;
    choose(Number(group.dataset.operation));
    remember();
  });
  stage.addEventListener("wheel", (event) => {
    if (!event.ctrlKey) return;
    event.preventDefault();
    zoom(event.deltaY < 0 ? 1.2 : 1 / 1.2);
  }, { passive: false });
  let dragged = null;
  stage.addEventListener("pointerdown", (event) => { dragged = [event.clientX + stage.scrollLeft, event.clientY + stage.scrollTop]; });
  stage.addEventListener("pointermove", (event) => {
    if (!dragged || event.buttons !== 1 || event.pointerType !== "mouse") return;
    stage.scrollTo(dragged[0] - event.clientX, dragged[1] - event.clientY);
  });
  overview.addEventListener("click", (event) => {
    const box = overview.getBoundingClientRect();
    remembered(() => goTo((event.clientX - box.left) / box.width))();
  });
  let planned = false;
  const redraw = () => {
    if (planned) return;
    planned = true;
    requestAnimationFrame(() => { planned = false; draw(); });
  };
  stage.addEventListener("scroll", redraw);
  window.addEventListener("resize", redraw);
  return (first, end) => {
    const isIn = (at) => at >= first && at < end;
    choose(data.operations.findIndex((operation) => operation.at.some(isIn)), true);
  };
}

// All operations of a long history. The first line has what they share; each other an operation: its process, how many
// events after the last it began, how many events it took (nothing if it never ended), its outcome, and what it was.
async function unpack(element) {
  const bytes = Uint8Array.from(atob(element.textContent), (letter) => letter.charCodeAt(0));
  const text = new Blob([bytes]).stream().pipeThrough(new DecompressionStream("deflate-raw"));
  const [first, ...lines] = (await new Response(text).text()).split("\n");
  const all = { ...JSON.parse(first), length: lines.length, process: [], invoked: [], returned: [], outcome: [], what: [] };
  let event = 0;
  for (const line of lines) {
    const [process, since, took, outcome] = line.split(" ", 4);
    event += Number(since);
    all.process.push(Number(process));
    all.invoked.push(event);
    all.returned.push(took === "" ? -1 : event + Number(took));
    all.outcome.push(Number(outcome));
    all.what.push(line.slice(process.length + since.length + took.length + outcome.length + 4));
  }
  return all;
}

// The operations around one as they are drawn, and those that had not ended. The order is known around the violation only.
function windowAt(all, number, around) {
  const SHOWN = 1000, OPEN = 100, LOOKED_AT = 20000;
  const from = Math.max(0, number - SHOWN / 4), to = Math.min(all.length, from + SHOWN);
  const numbers = [];
  for (let before = from - 1; before >= Math.max(0, from - LOOKED_AT) && numbers.length < OPEN; before--) {
    if (all.returned[before] < 0 || all.returned[before] > all.invoked[from]) numbers.unshift(before);
  }
  for (let shown = from; shown < to; shown++) numbers.push(shown);
  const events = numbers.flatMap((one) => [all.invoked[one], all.returned[one]]).filter((event) => event >= 0);
  events.sort((one, other) => one - other);
  const column = new Map(events.map((event, place) => [event, place]));
  const lanes = [...new Set(numbers.map((one) => all.process[one]))].sort((one, other) => one - other);
  const nearest = (event) => events.findIndex((other) => other >= event);
  const faults = all.faults.map(([began, ended, what]) => [nearest(began), ended < 0 ? -1 : nearest(ended), what]);
  return {
    ...around,
    processes: lanes.map((lane) => all.processes[lane]),
    operations: numbers.map((one) => ({
      lane: lanes.indexOf(all.process[one]),
      from: column.get(all.invoked[one]),
      to: all.returned[one] < 0 ? -1 : column.get(all.returned[one]),
      outcome: all.outcome[one],
      what: all.what[one],
      at: [all.invoked[one], all.returned[one]],
      facts: [["operation", (one + 1).toLocaleString("en")]],
    })),
    columns: events.length,
    faults: faults.filter(([from, to]) => from >= 0 && to !== 0),
    breaks: [], order: [], failedAt: -1,
    shown: [all.invoked[from], all.invoked[to - 1]].map((event) => event / all.events),
  };
}
