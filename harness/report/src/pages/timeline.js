"use strict";
// The timeline of a run. All events are filtered in memory, but only a window of rows is in the document.
((root) => {
  const data = JSON.parse(root.querySelector("script[type='application/json']").textContent);
  const [box, heading, list, search, folds, count, strip] =
    [".events", ".heading", ".rows", "[type=search]", "[type=checkbox]", ".count", ".strip"].map((name) => root.querySelector(name));
  // The fields of an event, and its flags.
  const [TIME, GROUP, KIND, LANE, TO, TEXT, GIST, FATE, FLAGS, FIELDS] = Array(10).keys();
  const [HEARTBEAT, CAUSE, CULPRIT] = [1, 2, 4];
  const WINDOW = 240, LETTERS = 220, BARS = 200;

  const total = data.events.length / FIELDS;
  const field = (event, which) => data.events[event * FIELDS + which];
  const text = (event, which) => data.texts[field(event, which)];
  const stepOf = (event) => event + data.first + 1;
  const key = new Set(data.key.map((index) => index - data.first));
  const failure = data.failure < 0 ? total - 1 : data.failure - data.first;
  const lowerTexts = data.texts.map((one) => one.toLowerCase());
  const [nodes, groups, unfolded] = [new Set(), new Set(), new Set()];
  let view = "key", opened = -1;
  // The rows that pass the filters, each with its first event and the number of heartbeats in it; and those that are drawn.
  let rows = [], folded = [], from = 0;

  function add(parent, name, className, content = "") {
    const element = parent.appendChild(document.createElement(name));
    element.className = className;
    element.textContent = content;
    return element;
  }

  function filter() {
    const wanted = search.value.toLowerCase();
    const [isMatch, isLane] = [lowerTexts, data.lanes].map((all) => all.map((one) => one.toLowerCase().includes(wanted)));
    const isFound = (event) => String(stepOf(event)) === wanted ||
      isMatch[field(event, TEXT)] || isMatch[field(event, FATE)] || isLane[field(event, LANE)] || isLane[field(event, TO)];
    // Faults concern all nodes.
    const isAtNode = (event) => field(event, LANE) < 0 || nodes.has(field(event, LANE)) || nodes.has(field(event, TO));
    const isInView = { key: (event) => key.has(event), causes: (event) => field(event, FLAGS) & CAUSE, all: () => true }[view];

    [rows, folded] = [[], []];
    let found = 0, isOpen = false, followsHeartbeat = false;
    for (let event = 0; event < total; event++) {
      if (!isInView(event) || (wanted && !isFound(event))) continue;
      const matches = (!nodes.size || isAtNode(event)) && (!groups.size || groups.has(text(event, GROUP)));
      // The failure keeps its row, so that the other rows are seen to come before or after it.
      if (!matches && event + data.first !== data.failure) continue;
      if (matches) found++;
      const isHeartbeat = folds.checked && view !== "key" && !wanted && field(event, FLAGS) & HEARTBEAT;
      if (!followsHeartbeat) isOpen = unfolded.has(event);
      if (isHeartbeat && followsHeartbeat && !isOpen) {
        folded[folded.length - 1]++;
      } else {
        rows.push(event);
        folded.push(isHeartbeat && !isOpen ? 1 : 0);
      }
      followsHeartbeat = isHeartbeat;
    }
    // A single message needs no more room than its fold.
    folded = folded.map((messages) => messages > 1 ? messages : 0);
    count.textContent = `${found.toLocaleString("en")} of ${total.toLocaleString("en")} events`;
    for (const button of root.querySelectorAll("[data-view]")) button.setAttribute("aria-pressed", button.dataset.view === view);
    for (const button of root.querySelectorAll("[data-node]")) button.setAttribute("aria-pressed", nodes.has(Number(button.dataset.node)));
    for (const button of root.querySelectorAll("[data-group]")) button.setAttribute("aria-pressed", groups.has(button.dataset.group));
    drawStrip();
  }

  // All clients share the first line of the diagram.
  const column = (lane) => (lane < data.nodes ? lane + 1 : 0) + .5;
  const across = (columns) => `calc(${columns} * var(--lane))`;

  function drawTrack(track, event) {
    const [lane, to] = [field(event, LANE), field(event, TO)];
    if (lane < 0) return add(track, "i", "bar");
    if (to < 0) return add(track, "i", "dot").style.left = across(column(lane));
    const [start, end] = [column(lane), column(to)];
    // A message that is not delivered now ends on the way.
    const tip = ["blocked", "delayed", "lost"].includes(text(event, KIND)) ? end - Math.sign(end - start) * .45 : end;
    const arrow = add(track, "i", end < start ? "arrow back" : "arrow");
    Object.assign(arrow.style, { left: across(Math.min(start, tip)), width: across(Math.abs(tip - start)) });
  }

  function drawText(cell, event) {
    const wanted = search.value.toLowerCase();
    const isWhole = event === opened || wanted;
    let words = text(event, isWhole ? TEXT : GIST);
    if (!isWhole && words.length > LETTERS) words = words.slice(0, LETTERS) + "…";
    const at = wanted ? words.toLowerCase().indexOf(wanted) : -1;
    cell.append(at < 0 ? words : words.slice(0, at));
    if (at >= 0) {
      add(cell, "mark", "", words.slice(at, at + wanted.length));
      cell.append(words.slice(at + wanted.length));
    }
    if (text(event, FATE)) add(cell, "span", "fate", text(event, FATE));
    if (event === opened && (view !== "all" || wanted)) add(cell, "button", "context", "Show in context");
  }

  function drawRow(place) {
    const event = rows[place], heartbeats = folded[place];
    const row = add(list, "div", heartbeats ? "row folded" : `row ${text(event, GROUP)} ${text(event, KIND)}`);
    row.dataset.place = place;
    const marks = { open: event === opened, culprit: field(event, FLAGS) & CULPRIT, failure: event + data.first === data.failure,
      turning: data.turning.includes(event + data.first) };
    for (const name in marks) row.classList.toggle(name, Boolean(marks[name]));

    add(row, "span", "number", (marks.failure ? "✗ " : "") + stepOf(event));
    add(row, "span", "time", (field(event, TIME) / 1e6).toFixed(6));
    const track = add(row, "span", "track");
    const lanes = [LANE, TO].map((which) => data.lanes[field(event, which)]).filter(Boolean);
    add(row, "span", "place", heartbeats ? "" : lanes.join(" → ") || "fault");
    const cell = add(row, "span", "text", heartbeats ? `${heartbeats.toLocaleString("en")} recurring messages …` : "");
    if (heartbeats) return;
    drawTrack(track, event);
    drawText(cell, event);
  }

  // Draws the rows around one, which is then this far from the top of the box.
  function draw(place, offset) {
    from = Math.max(0, Math.min(place - WINDOW / 2, rows.length - WINDOW));
    list.replaceChildren();
    for (let next = from; next < Math.min(rows.length, from + WINDOW); next++) drawRow(next);
    if (rows.length === 0) add(list, "p", "none", view === "all" ? "No event matches." : "No event in this view matches. Try Everything.");
    else box.scrollTop = list.children[place - from].offsetTop - (offset ?? box.clientHeight / 2);
    drawSeen();
  }

  function placeOf(event) {
    const place = rows.findIndex((other) => other >= event);
    return place < 0 ? rows.length - 1 : place;
  }

  function show(event) {
    filter();
    if (view === "key") draw(0, box.clientHeight);
    else draw(placeOf(event));
  }

  // The strip above the rows: where in time the filtered events and the faults are.
  const [begin, end] = [field(0, TIME), field(total - 1, TIME) + 1];
  const barOf = (event) => (field(event, TIME) - begin) / (end - begin) * BARS;
  const rect = (className, x, y, width, height) => `<rect class="${className}" x="${x}" y="${y}" width="${width}" height="${height}"/>`;

  function drawStrip() {
    const bars = new Array(BARS).fill(0), faults = new Set();
    for (const event of rows) {
      bars[Math.floor(barOf(event))]++;
      if (text(event, KIND) === "fault" || event === failure) faults.add(Math.floor(barOf(event)));
    }
    const most = Math.sqrt(Math.max(1, ...bars));
    const drawn = bars.map((events, x) => rect("", x + .1, 26 - 21 * Math.sqrt(events) / most, .8, 26));
    strip.setAttribute("viewBox", `0 0 ${BARS} 26`);
    strip.innerHTML = drawn.join("") + [...faults].map((x) => rect("fault", x + .1, 0, .8, 3)).join("") + rect("seen", 0, 0, 0, 26);
    strip.style.display = view === "key" ? "none" : "";
  }

  const rowAt = (y) => [...list.querySelectorAll(".row")].find((row) => row.offsetTop + row.offsetHeight > y) ?? list.lastChild;

  function drawSeen() {
    if (rows.length === 0) return;
    const [left, right] = [0, box.clientHeight].map((y) => barOf(rows[rowAt(box.scrollTop + y).dataset.place]));
    strip.lastChild.setAttribute("x", left);
    strip.lastChild.setAttribute("width", Math.max(.5, right - left));
  }

  box.addEventListener("scroll", () => {
    const isNearTop = from > 0 && box.scrollTop < box.clientHeight / 2;
    const isNearEnd = from + WINDOW < rows.length && box.scrollTop > box.scrollHeight - 1.5 * box.clientHeight;
    if (!isNearTop && !isNearEnd) return drawSeen();
    const row = rowAt(box.scrollTop + box.clientHeight / 2);
    draw(Number(row.dataset.place), row.offsetTop - box.scrollTop);
  });
  // The arrows open one row after another. Enter unfolds the open row, or shows it in context.
  box.addEventListener("keydown", (event) => {
    if (event.target !== box || rows.length === 0 || event.ctrlKey || event.metaKey || event.altKey) return;
    if (event.key === "Escape") {
      // The other parts of the page keep their panels.
      event.stopPropagation();
      const place = placeOf(focus());
      opened = -1;
      draw(place);
      return remember();
    }

    const at = opened < 0 ? Number(rowAt(box.scrollTop + heading.offsetHeight).dataset.place) - 1 : placeOf(opened);
    const place = { Home: 0, End: rows.length - 1, ArrowUp: at - 1, ArrowDown: at + 1, Enter: at, v: placeOf(failure) }[event.key];
    if (place === undefined) return;
    event.preventDefault();

    const next = Math.max(0, Math.min(place, rows.length - 1));
    opened = rows[next];
    if (event.key === "Enter") {
      if (folded[next]) unfolded.add(opened);
      else [view, search.value] = ["all", ""];
      filter();
    }
    draw(placeOf(opened));
    remember(event.key === "Enter" ? undefined : "keys");
  });
  strip.addEventListener("click", ({ clientX }) => {
    const { left, width } = strip.getBoundingClientRect();
    const place = rows.findIndex((event) => barOf(event) >= (clientX - left) / width * BARS);
    draw(place < 0 ? rows.length - 1 : place);
  });
  list.addEventListener("click", ({ target }) => {
    const row = target.closest(".row");
    if (!row || !getSelection().isCollapsed) return;
    const event = rows[row.dataset.place], offset = row.offsetTop - box.scrollTop;
    if (target.matches(".context")) [view, search.value] = ["all", ""];
    else if (folded[row.dataset.place]) unfolded.add(event);
    else opened = opened === event ? -1 : event;
    filter();
    draw(placeOf(event), offset);
    remember();
  });

  const firstView = key.size ? "key" : "all";

  const save = () => [
    ...view === firstView ? [] : [["view", view]],
    ...[...nodes].map((node) => ["node", data.lanes[node]]),
    ...[...groups].map((group) => ["kind", group]),
    ...search.value ? [["search", search.value]] : [],
    ...folds.checked ? [] : [["fold", "no"]],
    ...opened < 0 || (view === "key" && !key.has(opened)) ? [] : [["step", stepOf(opened)]],
  ];

  function load(fields) {
    view = ["key", "causes", "all"].find((name) => name === fields.get("view")) ?? firstView;
    search.value = fields.get("search") ?? "";
    folds.checked = !fields.has("fold");
    nodes.clear();
    groups.clear();
    for (const name of fields.getAll("node")) if (data.lanes.includes(name)) nodes.add(data.lanes.indexOf(name));
    for (const group of fields.getAll("kind")) groups.add(group);

    const event = Number(fields.get("step")) - stepOf(0);
    opened = Number.isInteger(event) && event >= 0 && event < total ? event : -1;
    // A link may name any step that the terminal has printed.
    if (opened >= 0 && view === "key" && !key.has(opened)) view = "all";
    show(focus());
    if (opened >= 0 && !rows.includes(opened) && folded[placeOf(opened) - 1]) {
      unfolded.add(rows[placeOf(opened) - 1]);
      filter();
    }
    if (opened >= 0) draw(placeOf(opened));
  }

  const focus = () => opened < 0 ? failure : opened;
  search.addEventListener("input", () => {
    view = "all";
    show(search.value ? 0 : focus());
    remember("typing");
  });
  folds.addEventListener("change", () => {
    show(focus());
    remember();
  });
  for (const button of root.querySelectorAll(".tools button")) {
    button.addEventListener("click", () => {
      const { view: chosen, node, group } = button.dataset;
      if (chosen) {
        view = chosen;
      } else {
        const [set, item] = group ? [groups, group] : [nodes, Number(node)];
        if (!set.delete(item)) set.add(item);
      }
      show(focus());
      remember();
    });
  }

  root.style.setProperty("--lanes", data.nodes + 1);
  add(heading, "span", "number", "step");
  add(heading, "span", "time", "seconds");
  const names = add(heading, "span", "track");
  const nodeNames = data.lanes.slice(0, data.nodes);
  const isUpright = names.classList.toggle("upright", nodeNames.some((name) => name.length > 3));
  for (const name of [isUpright ? "clients" : "cl.", ...nodeNames]) add(names, "span", "", name);
  names.firstChild.title = "clients";
  add(heading, "span", "place", "where");
  add(heading, "span", "text", "what happened");
  const remember = address.register(root, ["view", "node", "kind", "search", "fold", "step"], { save, load });
})(document.currentScript.parentElement);
