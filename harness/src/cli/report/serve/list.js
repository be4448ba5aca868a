"use strict";
// Filters the list of runs. The filter and the selected runs are part of the address.
const [filter, compare, count, form] = ["filter", "compare", "count", "runs"].map((id) => document.getElementById(id));
const runs = [...document.querySelectorAll("tr[class]")];
const VERDICTS = ["valid", "invalid", "unknown", "error", "running", "unfinished"];
const boxes = [...document.querySelectorAll("[name=run]")];
const selected = () => boxes.filter((box) => box.checked);

// A run must match every word. A verdict matches only itself, so `valid` finds no invalid run.
function show() {
  const words = filter.value.toLowerCase().split(" ");
  for (const run of runs) {
    const text = [...run.cells].map((cell) => cell.textContent).join(" ").toLowerCase();
    run.hidden = !words.every((word) => VERDICTS.includes(word) ? run.className === word : text.includes(word));
  }

  const shown = runs.filter((run) => !run.hidden).length;
  count.textContent = runs.length === 0 ? "There are no runs yet." : shown === 0 ? "No run matches." : `${shown} of ${runs.length}`;
  compare.disabled = selected().length !== 2;
}

const remember = address.register(filter, ["filter", "run"], {
  save: () => [...filter.value ? [["filter", filter.value]] : [], ...selected().map((box) => ["run", box.value])],
  load(fields) {
    filter.value = fields.get("filter") ?? "";
    for (const box of boxes) box.checked = fields.getAll("run").includes(box.value);
    show();
  },
});
filter.oninput = () => {
  show();
  remember("typing");
};
form.onchange = () => {
  show();
  remember();
};

// While a sweep is running, the page reloads itself, unless the user is typing or selecting.
if ("running" in form.dataset) {
  setInterval(() => document.activeElement === filter || selected().length > 0 || location.reload(), 4000);
}
