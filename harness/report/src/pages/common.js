"use strict";
// What the scripts of a report share.
const SVG = "http://www.w3.org/2000/svg";
// What Escape does: each closes a panel, and returns the function that puts that into the address.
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
  if (event.key === "Escape" && !event.target.matches("input")) closers.map((close) => close())[0]?.();
});
