/* global element, make, cell, heading, count, bytes, time, chart, showTimeline */
"use strict";

const nameOf = (number) => `n${number}`;

function showHealth(state) {
  const missing = state.members.filter((member) => !member.is_connected)
    .map((member) => nameOf(member.number));
  const problems = state.problem ? [state.problem] : [];
  if (missing.length) problems.push(`no connection to ${missing.join(", ")}`);
  const leader = state.leader === null ? "" : ` ${nameOf(state.leader)} leads term ${state.term}.`;
  element("health").className = problems.length ? "error" : "";
  element("health").textContent =
    (problems.length ? `${problems.join("; ")}.` : "All members are connected.") + leader;
  element("system").textContent = `Synod ${state.system}`;
  document.title = `Synod ${state.system}${problems.length ? ": problems" : ""}`;
}

/** Returns when this node has last heard from a member. */
function contact(state, member) {
  if (member.number === state.node) return "this node";
  if (!member.is_connected) return "no connection";
  return member.silence === null ? "none yet" : `${count(member.silence)} ms ago`;
}

function showMembers(state) {
  const rows = state.members.map((member) => make("tr", {}, cell(nameOf(member.number)),
    cell(member.role), cell(member.clients.join(" ")),
    cell(member.peers.join(" ")), cell(contact(state, member), "number")));
  element("members").replaceChildren(
    make("tr", {}, heading("member"), heading("role"),
      heading("address for clients"), heading("address for peers"),
      heading("last message", "number")),
    ...rows);
  element("view").textContent =
    `This is cluster ${state.cluster} as ${nameOf(state.node)} sees it.`
    + (state.role === "follower" ? " Followers seldom write to each other." : "");
}

function showGauges(state) {
  const rows = state.gauges.map((gauge) =>
    make("tr", {}, cell(gauge.name), cell(count(gauge.value), "number"), cell(gauge.help)));
  element("gauges").replaceChildren(
    make("tr", {}, heading("name"), heading("value", "number"), heading("meaning")), ...rows);
}

function showCharts(state) {
  element("charts").replaceChildren(
    chart("Requests a second", state.history, 1, count),
    chart("Mean sync of the log", state.history, 2, time),
    chart("Data", state.history, 3, bytes));
}

function showElections(state) {
  element("elections").hidden = !state.elections.length;
  showTimeline(state.elections.map(([at, term, leader]) => [at, leader === null
    ? `No leader is known in term ${term}.`
    : `${nameOf(leader)} leads term ${term}.`]));
}

/** Keeps every digit of a gauge: a number of JavaScript has only 53 bits. */
const exactly = (key, value, context) =>
  key === "value" && context?.source ? BigInt(context.source) : value;

async function refresh() {
  try {
    const response = await fetch("status", { signal: AbortSignal.timeout(5000) });
    const state = JSON.parse(await response.text(), exactly);
    for (const show of [showHealth, showMembers, showCharts, showGauges, showElections]) show(state);
    document.querySelector("main").hidden = false;
  } catch {
    element("health").className = "error";
    element("health").textContent = "This node does not respond.";
  }
  setTimeout(refresh, 2000);
}

refresh();
