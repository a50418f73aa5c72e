/* global element, make, cell, heading, count, bytes, time, chart, showTimeline, showActivity */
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

/** The milliseconds without an answer to heartbeats after which a member is suspected. */
const SUSPICION = 3000;

/** Returns whether a member is alive, suspected or dead, as far as this node can tell. */
function verdict(state, member) {
  if (member.number === state.node) return "alive";
  if (!member.is_connected) return "dead";
  const isProbed = state.activity.periodic.some(([peer, , , age]) =>
    peer === member.number && age < member.silence - SUSPICION);
  return isProbed ? "suspected" : "alive";
}

function showMembers(state) {
  const rows = state.members.map((member) => {
    const isDead = verdict(state, member) === "dead";
    return make("tr", { className: isDead ? "dead" : "" }, cell(nameOf(member.number)),
      cell(isDead ? "dead" : member.role), cell(member.clients.join(" ")), cell(member.peers.join(" ")));
  });
  element("members").replaceChildren(
    make("tr", {}, heading("member"), heading("role"),
      heading("address for clients"), heading("address for peers")),
    ...rows);
  element("view").textContent = `This is cluster ${state.cluster} as ${nameOf(state.node)} sees it.`;
}

function showContacts(state) {
  const rows = state.members.filter((member) => member.number !== state.node).map((member) =>
    make("tr", { className: verdict(state, member) === "alive" ? "" : "dead" },
      cell(nameOf(member.number)), cell(verdict(state, member)),
      cell(member.silence === null ? "none yet" : `${count(member.silence)} ms ago`, "number")));
  element("contacts").replaceChildren(
    make("tr", {}, heading("member"), heading("state"), heading("last message", "number")), ...rows);
  element("detection").textContent = "A member is dead while this node cannot connect to it."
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
    const get = async (path) =>
      JSON.parse(await (await fetch(path, { signal: AbortSignal.timeout(5000) })).text(), exactly);
    const state = { ...await get("status"), activity: await get("activity") };
    for (const show of [showHealth, showMembers, showContacts, showCharts, showGauges, showElections]) {
      show(state);
    }
    showActivity(state.activity, nameOf);
    Object.assign(document.querySelector("main"), { hidden: false, className: "" });
  } catch {
    document.querySelector("main").className = "stale";
    element("health").className = "error";
    element("health").textContent = "This node does not respond.";
  }
  setTimeout(refresh, 2000);
}

refresh();
