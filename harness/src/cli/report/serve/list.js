"use strict";
// Filters the list of runs. The filter is part of the address.
const [filter, compare, count, form] = ["filter", "compare", "count", "runs"].map((id) => document.getElementById(id));
const runs = [...document.querySelectorAll("tr[class]")];
const VERDICTS = ["valid", "invalid", "unknown", "error", "running", "unfinished"];
const selected = () => document.querySelectorAll(":checked").length;

// A run must match every word. A verdict matches only itself, so `valid` finds no invalid run.
function show() {
  const words = filter.value.toLowerCase().split(" ");
  for (const run of runs) {
    const text = [...run.cells].map((cell) => cell.textContent).join(" ").toLowerCase();
    run.hidden = !words.every((word) => VERDICTS.includes(word) ? run.className === word : text.includes(word));
  }

  const shown = runs.filter((run) => !run.hidden).length;
  count.textContent = runs.length === 0 ? "There are no runs yet." : shown === 0 ? "No run matches." : `${shown} of ${runs.length}`;
  compare.disabled = selected() !== 2;
}

function restore() {
  filter.value = new URLSearchParams(location.hash.slice(1)).get("filter") ?? "";
  show();
}

filter.oninput = () => {
  const address = new URL(location);
  address.hash = filter.value && new URLSearchParams({ filter: filter.value });
  history.replaceState(null, "", address);
  show();
};
form.onchange = show;
window.onhashchange = restore;
// After Back, the browser restores the checkboxes later than it runs this script.
window.onpageshow = show;
restore();

// While a sweep is running, the page reloads itself, unless the user is typing or selecting.
if ("running" in form.dataset) {
  setInterval(() => document.activeElement === filter || selected() > 0 || location.reload(), 4000);
}
