"use strict";
// Keeps what is selected in the address, so that a reload, Back and a pasted link restore it, also in a saved file.
//
// Each part of a page has its own fields, and leaves out those that have their defaults:
//
//     #operation=7&view=all&node=n2&step=40
//
// In all failures but the first, names begin with the failure's ID, as in `705ee0.step`. The part that changed last
// comes last, and the page opens there.
const address = (() => {
  const parts = [];
  const current = () => new URLSearchParams(location.hash.slice(1));
  let latest = null;

  function prefixOf(root) {
    const article = root.closest("article"), key = root.closest("details.key");
    const ofFailure = article && article !== document.querySelector("article") ? `${article.id}.` : "";
    return ofFailure + (key ? `${key.dataset.key}.` : "");
  }

  function restore({ root, prefix, names, load }) {
    const all = current();
    load(new URLSearchParams(names.flatMap((name) => all.getAll(prefix + name).map((value) => [name, value]))));

    const last = [...all.keys()].at(-1);
    if (names.some((name) => prefix + name === last)) requestAnimationFrame(() => root.scrollIntoView({ block: "nearest" }));
  }

  function remember(changed, action) {
    const fields = new URLSearchParams();
    for (const { prefix, save } of [...parts.filter((part) => part !== changed), changed]) {
      for (const [name, value] of save()) fields.append(prefix + name, value);
    }

    const next = new URL(location);
    next.hash = fields;
    // A word is one entry of the browser's history, and so is a walk with the arrow keys.
    const isSame = action !== undefined && latest?.[0] === changed && latest[1] === action;
    if (next.href !== location.href) {
      history[isSame ? "replaceState" : "pushState"](null, "", next);
      latest = [changed, action];
    }
  }

  addEventListener("popstate", () => {
    latest = null;
    parts.forEach(restore);
  });

  return {
    // Sets one field of the part that has it, in the same failure as an element, and goes there.
    open(element, name, value) {
      const fields = current(), field = prefixOf(element) + name;
      fields.delete(field);
      fields.append(field, value);
      location.hash = fields;
    },

    // Registers a part and restores it. `save` returns its fields as pairs, and `load` gets them back. Returns the
    // function to call after a change. Changes in a row that name the same action are undone together.
    register(root, names, { save, load }) {
      const part = { root, prefix: prefixOf(root), names, save, load };
      parts.push(part);
      restore(part);
      return (action) => remember(part, action);
    },
  };
})();
