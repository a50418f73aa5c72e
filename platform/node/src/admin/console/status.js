/* global element, count, showTimeline, showActivity, view, poll, getJson, fillTable, stateLabel,
   refreshContent, showCluster, prepareCharts, chartMinutes */

const nameOf = (number) => `n${number}`;

/** The milliseconds without an answer to heartbeats after which a member is suspected. */
const SUSPICION = 3000;

/** Returns whether a member is alive, suspected or dead, as far as this node can tell. */
function suspicion(member, { periodic }) {
  if (!member.is_connected) return stateLabel("critical", "dead");
  const isProbed = periodic.some(([peer, , , age]) =>
    peer === member.number && age < member.silence - SUSPICION);
  return isProbed ? stateLabel("warning", "suspected") : stateLabel("passing", "alive");
}

function showContacts(state, activity) {
  const rows = state.members.filter((member) => member.number !== state.node).map((member) => [
    nameOf(member.number), suspicion(member, activity),
    member.silence === null ? "none yet" : `${count(member.silence)} ms ago`,
  ]);
  fillTable(element("contacts"), ["member", "state", "#last message"], rows);
  element("detection").textContent = "A member is dead while this node cannot connect to it."
    + (state.role === "follower" ? " Followers seldom write to each other." : "");
}

function showGauges(state) {
  const rows = state.gauges.map((gauge) => [gauge.name, count(gauge.value), gauge.help]);
  fillTable(element("gauges"), ["name", "#value", "meaning"], rows);
}

function showElections(state) {
  element("elections").hidden = !state.elections.length;
  showTimeline(state.elections.map(([at, term, leader]) => [at, leader === null
    ? `No leader is known in term ${term}.`
    : `${nameOf(leader)} leads term ${term}.`]));
}

async function refreshView() {
  if (view() === "internals") {
    const [state, activity] = await Promise.all([getJson("status"), getJson("activity")]);
    showContacts(state, activity);
    showGauges(state);
    showElections(state);
    showActivity(activity, nameOf);
  } else if (element("content")) {
    await refreshContent(element("content").dataset.page);
  }
}

// The data of clients may wait for a quorum, and the health must not wait with it.
prepareCharts("Load of the cluster", poll(async () => showCluster(await getJson(`cluster?minutes=${chartMinutes}`))));
poll(refreshView);
