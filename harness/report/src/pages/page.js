// Starts the parts of a report, and leads from a step to its operation and back.
for (const article of document.querySelectorAll("article")) {
  const [story, history, others] = [".story", ".history", ".other-keys"].map((name) => article.querySelector(name));
  let toStep = () => {}, toOperation = () => {};
  if (history) toOperation = drawHistory(history, (at) => toStep(at));
  if (story) toStep = drawStory(story, (first, end) => toOperation(first, end));
  if (others) foldKeys(others);
}
for (const row of document.querySelectorAll(".glance [data-number]")) row.onclick = () => address.open(row, "step", row.dataset.number);

// The histories of other keys are drawn when somebody opens them. The search shows the keys whose name has what was
// typed, and Enter opens the first.
function foldKeys(root) {
  const keys = [...root.querySelectorAll("details.key")], drawn = new Set();
  const search = root.querySelector(".find-key") ?? document.createElement("input");
  const nameOf = (key) => key.querySelector("summary").textContent.replace(/: [^:]*$/, "").toLowerCase();

  function update() {
    for (const key of keys) {
      key.hidden = !nameOf(key).includes(search.value.toLowerCase());
      if (!key.open || drawn.has(key)) continue;
      drawn.add(key);
      drawHistory(key.querySelector(".history"), () => {});
    }
  }

  const remember = address.register(root, ["keys", "open"], {
    save: () => [
      ...search.value ? [["keys", search.value]] : [],
      ...keys.filter((key) => key.open).map((key) => ["open", key.dataset.key]),
    ],
    load(fields) {
      search.value = fields.get("keys") ?? "";
      for (const key of keys) key.open = fields.getAll("open").includes(key.dataset.key);
      update();
    },
  });
  function setOpen(key, isOpen) {
    key.open = isOpen;
    update();
    remember();
  }

  // The event `toggle` would also follow Back.
  for (const key of keys) {
    key.querySelector("summary").onclick = (event) => {
      event.preventDefault();
      setOpen(key, !key.open);
    };
  }
  search.addEventListener("input", () => {
    update();
    remember("typing");
  });
  search.addEventListener("keydown", (event) => {
    const first = keys.find((key) => !key.hidden);
    if (event.key === "Enter" && first) setOpen(first, true);
  });
}

for (const button of document.querySelectorAll(".copy")) {
  const label = button.textContent;
  button.onclick = () => navigator.clipboard.writeText(button.previousElementSibling.textContent)
    .then(() => {
      button.textContent = "copied";
      setTimeout(() => { button.textContent = label; }, 2000);
    });
}
