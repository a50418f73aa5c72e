const isDead = (member) => !member.report && !member.refusal;

function showMembers(state) {
  const rows = state.members.map((member) => {
    const role = isDead(member) ? "dead" : member.is_leader ? "leader" : member.is_learner ? "learner" : "follower";
    const name = member.name + (member.is_here ? " (this node)" : "");
    const { report } = member;
    const numbers = report
      ? [report.term, count(report.applied), count(report.last - report.applied), bytes(report.size)]
      : ["", member.refusal ? "refused" : "no response", "", ""];
    // Every member has this page.
    const pages = member.clients.map((url) =>
      /^https?:/.test(url) ? make("a", { href: url }, url) : url);
    return make("tr", { className: isDead(member) ? "dead" : "" }, cell(name), cell(role), make("td", {}, ...pages),
      ...numbers.map((text) => cell(text, "number")));
  });
  element("members").replaceChildren(
    make("tr", {}, heading("member"), heading("role"), heading("address for clients"),
      heading("term", "number"), heading("executed entries", "number"),
      heading("waiting entries", "number"), heading("data", "number")),
    ...rows);
  element("resources").textContent = `${state.node} uses ${bytes(state.memory ?? 0)} of memory, and `
    + `${bytes(state.free ?? 0)} are free on its disk.`;
}

/** Shows how long this node has heard nothing from the others. */
function showContacts(state) {
  const [shortest, longest] = state.election_timeout;
  element("detection").textContent = state.contacts.length
    ? `A follower that hears nothing from the leader for ${shortest} to ${longest} ms begins an election. `
      + "Followers seldom write to each other."
    : "This node has no others to hear from.";
  const rows = state.members.filter((member) => !member.is_here).map((member) => {
    const [, current, most] = state.contacts.find(([name]) => name === member.name) ?? [];
    const note = isDead(member) ? " (dead)" : member.is_leader ? " (leader)" : "";
    const times = current === undefined ? ["none yet", ""] : [`${count(current)} ms ago`, `${count(most)} ms`];
    return make("tr", { className: isDead(member) ? "dead" : "" }, cell(member.name + note),
      ...times.map((text) => cell(text, "number")));
  });
  element("contacts").replaceChildren(...(rows.length ? [make("tr", {}, heading("member"),
    heading("last message", "number"), heading("longest silence", "number"))] : []), ...rows);
}

function showOverview(cluster) {
  const series = [{ label: "largest replica", colour: COLOURS.blue, value: (point) => point.size }];
  showCluster(cluster, [plot("Data", cluster.load, series, bytes, true)]);
}

function showEvents(state) {
  const elections = state.elections.map(([at, term, leader]) =>
    [at, leader ? `${leader} leads term ${term}.` : `No leader is known in term ${term}.`]);
  showTimeline([...elections, ...state.alarms].sort((one, other) => one[0] - other[0]));
}

/** The token of the user. It lives only in this page, and the password is not kept at all. */
let token = "";

/** The number of logins and logouts. A response from before the last one is dropped. */
let session = 0;

/** Whether the form is open although the browser's certificate names a user. */
let isChangingUser = false;

/** The errors after which a login helps, each with what the form says then. */
const LOGIN_REASONS = new Map([
  ["etcdserver: user name is empty", ""],
  ["etcdserver: invalid auth token", "The login has expired. Log in again."],
  ["etcdserver: revision of auth store is old", "The users have changed. Log in again."],
]);

/** An error that the node has returned. */
class Refusal extends Error {}

/** Gets a path below the console, or posts a request to it. */
async function call(path, request) {
  const [headers, began] = [token ? { authorization: token } : {}, session];
  const post = request && { method: "POST", body: JSON.stringify(request) };
  const signal = AbortSignal.timeout(REQUEST_TIMEOUT);
  const response = await fetch(`console${path}`, { headers, cache: "no-store", signal, ...post });
  const reply = await response.json();
  if (!response.ok && began === session && LOGIN_REASONS.has(reply.message)) {
    askForLogin(LOGIN_REASONS.get(reply.message));
  }
  if (began !== session) throw new Refusal("");
  if (!response.ok) throw new Refusal(reply.message ?? response.statusText);
  return reply;
}

/** Forgets the token and everything that it has shown, and shows the form. */
function askForLogin(reason) {
  const isAsking = !element("login").hidden && document.querySelector("main").hidden && !token;
  if (!isAsking) {
    [token, session, isChangingUser] = ["", session + 1, false];
    for (const part of document.querySelectorAll("main :is(table, ol, div, p)[id], #name, #figures")) {
      part.replaceChildren();
    }
    document.querySelector("main").hidden = element("session").hidden = true;
    element("login").hidden = false;
    element("refusal").textContent = reason;
    element("user").focus();
  }
  showVerdict("", "Login", "This cluster needs a login.");
}

function showSession(state) {
  element("login").hidden = !isChangingUser;
  element("session").hidden = !state.user;
  element("name").textContent = state.user ?? "";
  // The browser sends a certificate with every request, and only a token can override it.
  element("logout").textContent = token ? "Log out" : "Change the user";
  if (document.querySelector("main").hidden) showContent();
  document.querySelector("main").hidden = false;
}

async function showState() {
  try {
    const [state, cluster] = await Promise.all([call(""), call(`/cluster?minutes=${chartMinutes}`)]);
    for (const show of [showSession, showMembers, showContacts, showEvents]) show(state);
    showActivity(state.activity, (number) => state.names[number] ?? `n${number}`);
    showOverview(cluster);
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
    if (error.message && !LOGIN_REASONS.has(error.message)) showFailure(error.message);
  }
}

const encode = (text) => btoa(String.fromCharCode(...new TextEncoder().encode(text)));

/** Returns a key or a value as text. Bytes that are no text appear as in other programs. */
const decode = (text = "") =>
  new TextDecoder().decode(Uint8Array.from(atob(text), (letter) => letter.charCodeAt(0)));

/** Returns the end of the range of keys with a prefix. */
function endOf(prefix) {
  const end = [...new TextEncoder().encode(prefix)];
  while (end.at(-1) === 255) end.pop();
  if (!end.length) return encode("\0");
  end[end.length - 1] += 1;
  return btoa(String.fromCharCode(...end));
}

/** Returns the text of an error, or `denied` if the user lacks a permission. */
const explain = (error, denied) =>
  error.message === "etcdserver: permission denied" ? denied : error.message;

async function showKeys() {
  const prefix = element("prefix").value;
  const range = { key: encode(prefix || "\0"), range_end: endOf(prefix), limit: 100 };
  try {
    const reply = await call("/v3/kv/range", range);
    const found = reply.kvs ?? [];
    const shown = reply.more ? `, of which these are the first ${found.length}` : "";
    const keys = Number(reply.count ?? 0);
    element("found").textContent = `${count(keys)} ${keys === 1 ? "key" : "keys"}${shown}.`;
    const rows = found.map((kv) => make("tr", {}, cell(decode(kv.key)),
      cell(decode(kv.value), "value"), cell(kv.mod_revision, "number"),
      cell(kv.version, "number"), cell(kv.lease ? BigInt(kv.lease).toString(16) : "")));
    element("keys").replaceChildren(...(rows.length ? [make("tr", {}, heading("key"),
      heading("value"), heading("revision", "number"), heading("version", "number"),
      heading("lease"))] : []), ...rows);
  } catch (error) {
    element("found").textContent = explain(error, "You may not read all these keys. Try a longer prefix.");
    element("keys").replaceChildren();
  }
}

/** The number of leases whose keys are shown. */
const SHOWN_LEASES = 20;

async function showLeases() {
  try {
    const leases = (await call("/v3/lease/leases", {})).leases ?? [];
    const shown = leases.slice(0, SHOWN_LEASES);
    const all = await Promise.all(shown.map(({ ID }) =>
      call("/v3/lease/timetolive", { ID, keys: true })));
    const rest = leases.length > shown.length ? `, of which ${shown.length} are shown` : "";
    element("leased").textContent =
      `${count(leases.length)} ${leases.length === 1 ? "lease" : "leases"}${rest}.`;
    const rows = all.map((lease) => make("tr", {}, cell(BigInt(lease.ID).toString(16)),
      cell(`${lease.TTL ?? 0} of ${lease.grantedTTL ?? 0} s`, "number"),
      cell((lease.keys ?? []).map(decode).join(" "), "value")));
    element("leases").replaceChildren(...(rows.length ? [make("tr", {}, heading("lease"),
      heading("time left", "number"), heading("keys"))] : []), ...rows);
  } catch (error) {
    element("leased").textContent = explain(error, "You may not read the keys of all leases.");
    element("leases").replaceChildren();
  }
}

async function showWatchers() {
  const refused = (error) => ({ message: explain(error, "Only the role root sees the watchers.") });
  const { keys = [], message } = await call("/watchers").catch(refused);
  element("watched").textContent = message ?? (keys.length ? "" : "Nobody watches keys here.");
  const rows = keys.map(([range, watchers, lagging]) => make("tr", {}, cell(range, "value"),
    cell(count(watchers), "number"), cell(count(lagging), "number")));
  element("watchers").replaceChildren(...(rows.length ? [make("tr", {}, heading("keys"),
    heading("watchers", "number"), heading("of which lack events", "number"))] : []), ...rows);
}

const showContent = () => Promise.all([showKeys(), showLeases(), showWatchers()]);

element("search").addEventListener("submit", (event) => {
  event.preventDefault();
  showContent();
});

element("login").addEventListener("submit", async (event) => {
  event.preventDefault();
  const [name, password] = [element("user").value, element("password").value];
  element("password").value = "";
  try {
    token = (await call("/v3/auth/authenticate", { name, password })).token;
    [session, isChangingUser] = [session + 1, false];
    document.querySelector("main").hidden = true; // It is filled again for this user.
    showState();
  } catch (error) {
    element("refusal").textContent = error.message.includes("authentication failed")
      ? "The user or the password is wrong."
      : error.message;
  }
});

element("logout").addEventListener("click", () => {
  if (token) return askForLogin("");
  isChangingUser = !isChangingUser;
  element("login").hidden = !isChangingUser;
  element("user").focus();
});

document.querySelector("header").append(element("session"));
prepareCharts("Load of the cluster", poll(showState));
