/* global element, make, count, update, view, poll, getJson, showHealth, fillTable, stateLabel,
   plot, prepareCharts, chartMinutes, COLOURS */

const HEALTHS = ["passing", "warning", "critical"];

const AGENT_TONES = { alive: "passing", suspected: "warning", failed: "critical", left: "notice" };

const sum = (numbers) => numbers.reduce((all, one) => all + one, 0);

function showOverall({ name, members, services, findings }) {
  const present = members.filter(({ state }) => state !== "left");
  const alive = present.filter(({ state }) => state !== "failed").length;
  const instances = (health) => sum(services.map((service) => service[health]));
  showHealth({
    summary: `${alive} of ${present.length} agents are up, as ${name} sees them.`,
    findings,
    figures: [
      { label: "Services", value: services.length },
      { label: "Passing instances", value: instances("passing") },
      { label: "With warnings", value: instances("warning") },
      { label: "Critical", value: instances("critical") },
    ],
  });
}

/** Lists the services. Those with the greatest share of critical instances come first. */
function showServices(services) {
  const share = (service) => service.critical / sum(HEALTHS.map((health) => service[health]));
  const rows = services.toSorted((one, other) => share(other) - share(one)).map((service) => {
    const tone = share(service) === 1 ? "critical" : service.critical + service.warning ? "warning" : "passing";
    const parts = HEALTHS.filter((health) => service[health]).map((health) =>
      make("span", { className: health, style: `flex: ${service[health]}` }));
    return [make("a", { href: `#service/${encodeURIComponent(service.name)}` }, service.name), stateLabel(tone),
      make("div", { className: "bar" }, ...parts), ...HEALTHS.map((health) => count(service[health]))];
  });
  fillTable(element("services"), ["service", "state", "instances", ...HEALTHS.map((it) => `#${it}`)], rows);
  element("no-services").hidden = services.length > 0;
}

function showMembers(members) {
  const rows = members.map(({ name, state, address, instances }) =>
    [name, stateLabel(AGENT_TONES[state], state), address, count(instances)]);
  fillTable(element("members"), ["agent", "state", "address for gossip", "#instances"], rows);
}

function showHistory(history) {
  const period = { ...history, from: history.to - chartMinutes * 60_000 };
  const series = (fields) => fields.map((label, index) =>
    ({ label, colour: [COLOURS.green, COLOURS.amber, COLOURS.red][index], value: (point) => point[label] }));
  if (element("charts").querySelector(".area:hover")) return;
  element("charts").replaceChildren(plot("Instances", period, series(HEALTHS), count),
    plot("Agents", period, series(["alive", "suspected", "failed"]), count));
}

function checkItem({ name, notes, health, output, of_node }) {
  const remarks = [of_node && "a check of its node", notes].filter(Boolean).join(": ");
  return make("div", { className: "check" }, stateLabel(health), ` ${name} `, make("small", {}, remarks),
    output ? make("pre", {}, make("code", {}, output)) : "");
}

function instanceItem({ id, agent, agent_state, address, port, tags, health, checks }) {
  const host = /^[\da-f]*:[\da-f]*:/i.test(address) ? `[${address}]` : address;
  const facts = [`at the agent ${agent}`, ...(tags?.length ? [`tags: ${tags.join(", ")}`] : [])];
  const item = make("div", { className: "instance" }, make("p", {}, stateLabel(health), make("strong", {}, id ?? ""),
    make("span", {}, port ? `${host}:${port}` : host), ...facts.map((fact) => make("small", {}, fact))));
  if (!["alive", "suspected"].includes(agent_state) && health === "critical") {
    const notes = "The other checks show their last results.";
    item.append(checkItem({ name: "Its agent does not answer.", notes, health }));
  }
  item.append(...(checks ?? []).map(checkItem));
  if (checks?.length === 0) item.append(make("p", { className: "check note" }, "It has no checks."));
  return item;
}

function remarkOn({ count: all, instances, hides_checks }) {
  if (!all) return "It has no instance.";
  const shown = all > instances.length ? `These are the worst ${instances.length} of ${count(all)} instances. ` : "";
  return shown + (hides_checks
    ? "The API needs a certificate, so the console hides the checks."
    : "The output of another agent's check is that of its last change of state.");
}

async function showService(name) {
  let instances = [];
  let remark;
  try {
    const service = await getJson(`service?${encodeURIComponent(name)}`);
    instances = service.instances;
    remark = remarkOn(service);
  } catch (error) {
    if (error.cause !== 403) throw error;
    remark = error.message;
  }
  element("service").textContent = `The service ${name}`;
  element("remark").textContent = remark;
  update(element("instances"), ...instances.map(instanceItem));
}

const keysLink = (prefix, text) => make("a", { href: `#keys/${encodeURIComponent(prefix)}` }, text);

/** The directory that is shown. A listing reads all names below it, so it is not repeated. */
let listed;

async function showKeys(prefix) {
  if (listed === prefix) return;
  const parts = prefix.match(/[^/]*\/|[^/]+/g) ?? [];
  element("directory").replaceChildren(keysLink("", "all keys"),
    ...parts.flatMap((part, index) => [" › ", keysLink(parts.slice(0, index + 1).join(""), part)]));
  let directory;
  try {
    directory = await getJson(`keys?${encodeURIComponent(prefix)}`);
  } catch (error) {
    if (error.cause !== 403) throw error;
    directory = { error: error.message };
  }
  const { rows = [], count: all, error } = directory;
  fillTable(element("keys"), ["key", "#bytes", "locked by"], rows.map(({ key, is_directory, bytes, holder }) =>
    (is_directory ? [keysLink(key, key), "", ""] : [key, count(bytes), holder ?? ""])));
  const shown = all > rows.length ? `These are the first ${rows.length} of ${count(all)} names. ` : "";
  element("keys-remark").textContent = error ?? `${shown}Reload the page to read them again.`;
  if (!error) listed = prefix;
}

async function refresh() {
  const state = await getJson("status");
  showOverall(state);
  if (view() === "service") return showService(decodeURIComponent(location.hash.slice("#service/".length)));
  if (view() === "keys") return showKeys(decodeURIComponent(location.hash.slice("#keys/".length)));
  listed = undefined;
  showServices(state.services);
  showMembers(state.members);
  showHistory(await getJson("history"));
}

prepareCharts("History of the mesh", poll(refresh));
