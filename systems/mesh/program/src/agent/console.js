/* global element, make, cell, heading */
"use strict";

/** Fills a table with some fields of each row. A row that `isBad` stands out. */
function fill(id, rows, fields, isBad) {
  const line = (row) => make("tr", { className: isBad(row) ? "error" : "" },
    ...fields.map((field) => cell(String(row[field]))));
  element(id).replaceChildren(make("tr", {}, ...fields.map((field) => heading(field))),
    ...rows.map(line));
}

async function refresh() {
  let problem;
  try {
    const state = await (await fetch("status", { signal: AbortSignal.timeout(5000) })).json();
    problem = state.problem ?? state.store_problem;
    element("health").textContent =
      `${state.name}: ${problem ?? "it serves, and follows the store"}.`;
    fill("services", state.services, ["name", "passing", "warning", "critical"],
      (service) => service.critical > 0);
    fill("members", state.members, ["name", "state", "address", "instances"],
      (member) => member.state === "failed");
  } catch {
    problem = element("health").textContent = "The agent does not respond. This is its last state.";
  }
  element("health").className = problem ? "error" : "";
  setTimeout(refresh, 1000);
}

refresh();
