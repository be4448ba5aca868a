"use strict";
// Draws histories of operations, steps through space-time diagrams, and leads from one to the other.
const SVG = "http://www.w3.org/2000/svg";
const OUTCOMES = ["ok", "fail", "info"];
// What Escape does: each panel closes.
const closers = [];

function make(parent, name, attributes, text) {
  const element = document.createElementNS(SVG, name);
  for (const key in attributes) element.setAttribute(key, attributes[key]);
  if (text !== undefined) element.textContent = text;
  parent.appendChild(element);
  return element;
}

function put(parent, name, text, className) {
  const element = document.createElement(name);
  element.textContent = text;
  if (className) element.className = className;
  parent.appendChild(element);
  return element;
}

const dataOf = (root) => JSON.parse(root.querySelector("script[type='application/json']").textContent);

// A history: lanes of processes, bars for operations, and the order drawn through them. Gives the function that chooses an
// operation by the position of one of its events.
function drawHistory(root, chosenEvents) {
  const around = dataOf(root);
  let data = around;
  const LANE = 48, BAR = 34, MARGIN = 26, NAMES = 92;
  const LABEL = -3, POINT = 9; // within a bar, from its middle: the text above, the order below
  const [stage, lanes, names, detail, overview, search] =
    [".stage", ".lanes", ".names", ".detail", ".overview", "input"].map((name) => root.querySelector(name));
  const hidden = new Set();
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
      show(first < 0 ? all.length - 1 : first);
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
    if (operation.impossible) put(detail, "p", "No linearization includes this operation.", "cannot");
    detail.hidden = false;
  }

  function choose(number, isLed) {
    if (number < 0 || number >= data.operations.length) return;
    chosen = number;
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
    tell(number);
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

  function showViolation() {
    if (data !== around) {
      take(around);
      drawNames();
    }
    const number = data.operations.findIndex((operation) => operation.impossible);
    const marked = number >= 0 ? number : data.operations.findIndex((operation) => operation.core);
    if (marked >= 0) choose(marked);
  }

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

  const close = () => { chosen = -1; detail.hidden = true; draw(); };
  closers.push(close);
  const keys = {
    ArrowLeft: () => choose(chosen < 0 ? 0 : neighbour(-1)),
    ArrowRight: () => choose(chosen < 0 ? 0 : neighbour(1)),
    ArrowUp: () => choose(chosen < 0 ? 0 : beside(-1)),
    ArrowDown: () => choose(chosen < 0 ? 0 : beside(1)),
    "+": () => zoom(1.4), "=": () => zoom(1.4), "-": () => zoom(1 / 1.4), "−": () => zoom(1 / 1.4),
    v: showViolation,
    Home: () => { stage.scrollLeft = 0; }, End: () => { stage.scrollLeft = stage.scrollWidth; },
  };
  listen(stage, keys);
  root.querySelector(".closer").onclick = () => zoom(1.4);
  root.querySelector(".farther").onclick = () => zoom(1 / 1.4);
  const jump = root.querySelector(".jump");
  if (jump) jump.onclick = showViolation;
  search.addEventListener("input", () => draw());
  search.addEventListener("keydown", (event) => { if (event.key === "Enter") findNext(); });
  OUTCOMES.forEach((name, outcome) => {
    const button = root.querySelector(`.legend .${name}`);
    button.onclick = () => {
      if (!hidden.delete(outcome)) hidden.add(outcome);
      button.setAttribute("aria-pressed", String(!hidden.has(outcome)));
      draw();
    };
  });
  lanes.addEventListener("click", (event) => {
    const group = event.target.closest(".operation");
    if (group) choose(Number(group.dataset.operation));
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
    goTo((event.clientX - box.left) / box.width);
  });
  let planned = false;
  const redraw = () => {
    if (planned) return;
    planned = true;
    requestAnimationFrame(() => { planned = false; draw(); });
  };
  stage.addEventListener("scroll", redraw);
  window.addEventListener("resize", redraw);
  drawNames();
  draw();
  showViolation();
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

// The steps of a failure. Gives the function that chooses the step in which an event happened.
function drawStory(root, chosenStep) {
  const data = dataOf(root);
  const steps = [...root.querySelectorAll("li")];
  const [states, box] = [".states", ".steps"].map((name) => root.querySelector(name));
  let chosen = -1;
  const eventsOf = (step) => step.dataset.events.split(" ").map(Number);

  function choose(number, isLed) {
    if (number < 0 || number >= steps.length) return;
    chosen = number;
    steps.forEach((step, place) => step.classList.toggle("chosen", place === number));
    for (const mark of root.querySelectorAll("[data-step]")) {
      mark.classList.toggle("chosen", Number(mark.dataset.step) === number);
    }
    states.replaceChildren();
    put(states, "h2", steps[number].textContent);
    const list = put(states, "dl", "");
    data.nodes.forEach((node, place) => {
      const text = (step) => data.texts[data.states[step][place]];
      const isNew = number > 0 && text(number) !== text(number - 1);
      put(list, "dt", node);
      put(list, "dd", text(number), isNew ? "new" : "");
    });
    states.hidden = false;
    // Within its own box: the page stays where it is.
    const [top, height] = [steps[number].offsetTop, steps[number].offsetHeight];
    if (top < box.scrollTop + 2 * height || top + 2 * height > box.scrollTop + box.clientHeight) {
      box.scrollTop = top - box.clientHeight / 2;
    }
    const [first, end] = eventsOf(steps[number]);
    if (!isLed && first < end) chosenStep(first, end);
  }

  steps.forEach((step, number) => { step.onclick = () => choose(number); });
  for (const mark of root.querySelectorAll("[data-step]")) mark.onclick = () => choose(Number(mark.dataset.step));
  closers.push(() => {
    chosen = -1;
    states.hidden = true;
    for (const mark of root.querySelectorAll(".chosen")) mark.classList.remove("chosen");
  });
  listen(box, {
    ArrowUp: () => choose(chosen - 1), ArrowDown: () => choose(chosen + 1),
    Home: () => choose(0), End: () => choose(steps.length - 1),
  });
  // An operation is shown by its answer, if it got one.
  return (at) => choose(steps.findIndex((step) => {
    const [first, end] = eventsOf(step);
    const event = at[1] < 0 ? at[0] : at[1];
    return event >= first && event < end;
  }), true);
}

// Keys are for what was clicked or tabbed to. Everywhere else they do what they do on any page.
function listen(element, keys) {
  element.addEventListener("keydown", (event) => {
    const action = keys[event.key];
    if (!action || event.ctrlKey || event.metaKey || event.altKey || event.target.matches("input")) return;
    event.preventDefault();
    action();
  });
}
document.addEventListener("keydown", (event) => {
  if (event.key === "Escape") closers.forEach((close) => close());
});

// What is folded is drawn when somebody looks.
for (const key of document.querySelectorAll("details.key")) {
  key.addEventListener("toggle", () => drawHistory(key.querySelector(".history"), () => {}), { once: true });
}
// Keys whose name has what was typed; Enter opens the first.
for (const field of document.querySelectorAll(".find-key")) {
  const keys = [...field.parentElement.querySelectorAll("details.key")];
  const nameOf = (key) => key.querySelector("summary").textContent.replace(/: [^:]*$/, "").toLowerCase();
  field.addEventListener("input", () => {
    for (const key of keys) key.hidden = !nameOf(key).includes(field.value.toLowerCase());
  });
  field.addEventListener("keydown", (event) => {
    const first = keys.find((key) => !key.hidden);
    if (event.key === "Enter" && first) first.open = true;
  });
}
for (const article of document.querySelectorAll("article")) {
  const [story, history] = [".story", ".history"].map((name) => article.querySelector(name));
  let toStep = () => {}, toOperation = () => {};
  if (history) toOperation = drawHistory(history, (at) => toStep(at));
  if (story) toStep = drawStory(story, (first, end) => toOperation(first, end));
  if (story && history) history.querySelector(".jump")?.click();
}
for (const button of document.querySelectorAll(".copy")) {
  const label = button.textContent;
  button.onclick = () => navigator.clipboard.writeText(button.previousElementSibling.textContent)
    .then(() => {
      button.textContent = "copied";
      setTimeout(() => { button.textContent = label; }, 2000);
    });
}
