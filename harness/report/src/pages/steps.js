// Steps through a space-time diagram, and shows the states of the nodes after each step.

// Returns the function that chooses the step in which an event happened.
function drawStory(root, chosenStep) {
  const data = dataOf(root);
  const steps = [...root.querySelectorAll(".steps li")];
  const [states, box] = [".states", ".steps"].map((name) => root.querySelector(name));
  const eventsOf = (step) => step.dataset.events.split(" ").map(Number);
  const numberOf = (place) => steps[place]?.firstChild.textContent ?? "none";
  const violation = steps.findIndex((step) => step.matches(".opening"));
  let chosen = -1;

  function mark(place) {
    chosen = place;
    states.hidden = place < 0;
    steps.forEach((step, other) => step.classList.toggle("chosen", other === place));
    for (const arrow of root.querySelectorAll("[data-step]")) arrow.classList.toggle("chosen", Number(arrow.dataset.step) === place);
  }

  function choose(place, isLed) {
    if (place < 0 || place >= steps.length) return;
    mark(place);

    states.replaceChildren();
    put(states, "h2", steps[place].textContent);
    const list = put(states, "dl", "");
    data.nodes.forEach((node, index) => {
      const text = (step) => data.texts[data.states[step][index]];
      put(list, "dt", node);
      put(list, "dd", text(place), place > 0 && text(place) !== text(place - 1) ? "new" : "");
    });

    // Within its own box: the page stays where it is.
    const [top, height] = [steps[place].offsetTop, steps[place].offsetHeight];
    if (top < box.scrollTop + 2 * height || top + 2 * height > box.scrollTop + box.clientHeight) {
      box.scrollTop = top - box.clientHeight / 2;
    }
    const [first, end] = eventsOf(steps[place]);
    if (!isLed && first < end) chosenStep(first, end);
  }

  const remember = address.register(root, ["step"], {
    save: () => chosen === violation ? [] : [["step", numberOf(chosen)]],
    load(fields) {
      const wanted = fields.get("step") ?? numberOf(violation);
      mark(-1);
      choose(steps.findIndex((_, place) => numberOf(place) === wanted), true);
    },
  });
  const go = (place, action) => () => {
    choose(place());
    remember(action);
  };

  steps.forEach((step, place) => { step.onclick = go(() => place); });
  for (const arrow of root.querySelectorAll("[data-step]")) arrow.onclick = go(() => Number(arrow.dataset.step));
  closers.push(() => {
    mark(-1);
    return remember;
  });
  listen(box, {
    ArrowUp: go(() => chosen - 1, "keys"), ArrowDown: go(() => chosen + 1, "keys"),
    Home: go(() => 0, "keys"), End: go(() => steps.length - 1, "keys"),
    v: go(() => violation),
  });

  // An operation is shown by its answer, if it got one.
  return (at) => choose(steps.findIndex((step) => {
    const [first, end] = eventsOf(step);
    const event = at[1] < 0 ? at[0] : at[1];
    return event >= first && event < end;
  }), true);
}
