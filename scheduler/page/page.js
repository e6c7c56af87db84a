// SPDX-License-Identifier: Apache-2.0
//
// Shows the scheduler's documents once a second, while the page is seen. Names come from whoever
// joined the cluster: they only ever become text nodes.

const REFRESH_MS = 1000;
const PATIENCE_MS = 10000;
const SPANS_MAX = 8000;
const WINDOW_US = 60e6;
const FLOWS_MAX = 12;
const FIRST_COLOURS = ["#3b82d6", "#e08a1e", "#2a9d73", "#cf5c9a"];

function filled(node, attributes, children) {
  Object.entries(attributes).forEach(([key, value]) => node.setAttribute(key, value));
  node.append(...children.flat().filter(child => child !== null));
  return node;
}
const html = (tag, attributes, ...children) =>
  filled(document.createElement(tag), attributes, children);
const svg = (tag, attributes, ...children) =>
  filled(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);

const count = number => number?.toLocaleString("en") ?? "–";

function bytes(number) {
  if (number === null) return "–";
  const power = Math.min(5, Math.floor(Math.log2(Math.max(number, 1)) / 10));
  return power === 0 ? `${number} B` : `${(number / 1024 ** power).toFixed(1)} ${" KMGTP"[power]}iB`;
}

function time(seconds) {
  if (seconds === null) return "–";
  if (seconds < 1) return `${(seconds * 1000).toFixed(seconds < 0.01 ? 1 : 0)} ms`;
  if (seconds < 120) return `${seconds.toFixed(1)} s`;
  return seconds < 7200 ? `${(seconds / 60).toFixed(0)} min` : `${(seconds / 3600).toFixed(1)} h`;
}

const ago = seconds => seconds < 0.001 ? "now" : `${time(seconds)} ago`;

function bar(part, whole, text, warnsFrom = Infinity) {
  const share = whole > 0 ? Math.min(1, part / whole) : 0;
  return [text, svg("svg", {class: share >= warnsFrom ? "bar warning" : "bar", "aria-hidden": true},
                    svg("rect", {width: `${100 * share}%`, height: "100%"}))];
}

const marked = (kind, text) => text ? html("div", {class: kind}, text) : null;
const place = job => [job.operation, html("small", {}, job.site)];
const links = job => [
  html("a", {href: `trace/${job.id}.json`, download: `trace-${job.id}.json`,
             "aria-label": `Trace of job ${job.id}`}, "Trace"),
  html("a", {href: `profile/${job.id}.json`, "aria-label": `Profile of job ${job.id}`}, "Profile"),
];

// The columns of each table: title, class, contents.
const TABLES = {
  jobs: [
    ["Job", "", job => job.id],
    ["Operation", "name", place],
    ["Progress", "name", job => [
      ...bar(job.tasks_done, job.tasks_total,
             `${count(job.tasks_done)} of ${count(job.tasks_total)} tasks`),
      ...job.operations.map(op =>
        html("small", {}, `${op.operation}: ${count(op.tasks_done)} of ${count(op.tasks_total)}`))]],
    ["Time", "number", job => time(job.seconds)],
    ["Left", "number", job => time(job.seconds_left)],
    ["Waits for", "", job => job.waits_for],
    ["Details", "", links],
  ],
  workers: [
    ["Worker", "name", w => [w.name, marked("warning", w.state !== "up" && w.state),
                             marked("warning", w.set_aside_because)]],
    ["CPU", "number", w => `${w.cpu_percent} %`],
    ["Process", "number", w => bytes(w.process_bytes)],
    ["Runners", "number", w => bytes(w.runner_bytes)],
    ["Chunks", "", w => bar(w.memory_bytes, w.memory_limit_bytes,
                            `${bytes(w.memory_bytes)} of ${bytes(w.memory_limit_bytes)}`, 0.9)],
    ["Disk", "number", w => bytes(w.disk_bytes)],
    ["Fetched", "number", w => bytes(w.fetched_bytes)],
    ["Tasks", "number", w => count(w.tasks_done)],
    ["Threads busy", "number", w => `${w.threads_busy} of ${w.threads}`],
    ["Runs", "name", w => [[...new Set(w.running.map(task => task.operation))].join(", "),
                           marked("warning", w.waits_for && `waits for ${w.waits_for}`)]],
  ],
  functions: [
    ["Function", "name", f => f.name],
    ...["Runners", "Waiting", "Running", "Done", "Failed", "Retried"].map(
      title => [title, "number", f => count(f[title.toLowerCase()])]),
    ["Waits for", "", f => f.waits_for],
  ],
  tasks_running: [
    ["Task", "", task => html("code", {}, task.id)],
    ["Function", "name", task => task.name],
    ["Worker", "name", task => task.worker],
    ["Time", "number", task => time(task.seconds)],
  ],
  lost_workers: [
    ["Worker", "name", w => w.name],
    ["Lost", "", w => [new Date(w.time * 1000).toLocaleString(), html("small", {}, ago(w.seconds_ago))]],
    ["Cause", "name", w => w.cause],
    ["Chunks lost", "number", w => count(w.chunks_lost)],
    ["Tasks retried", "number", w => count(w.tasks_retried)],
  ],
  flows: [
    ["From", "name", flow => flow.from],
    ["To", "name", flow => flow.to],
    ["Moved", "", (flow, all) => bar(flow.bytes, all[0].bytes, bytes(flow.bytes))],
  ],
  finished: [
    ["Job", "", job => job.id],
    ["Operation", "name", place],
    ["Outcome", "name", job =>
      job.status === "TESS_OK" ? "ok" : marked("failure", job.error || job.status)],
    ["Tasks", "number", job => count(job.tasks_done)],
    ["Time", "number", job => time(job.seconds)],
    ["Peak predicted", "number", job => bytes(job.peak_bytes_predicted)],
    ["Peak measured", "number", job => bytes(job.peak_bytes_measured)],
    ["Details", "", links],
  ],
};

// What has not changed stays, with whatever is selected in it. A panel that has neither rows nor a
// caption is hidden.
function showTable(id, rows, caption = "") {
  const section = document.getElementById(id);
  const head = TABLES[id].map(([title, kind]) => html("th", {scope: "col", class: kind}, title));
  const body = rows.map(row => html("tr", {}, TABLES[id].map(([title, kind, cell]) =>
    html("td", {class: kind, "data-title": title}, html("div", {}, cell(row, rows))))));
  const table = html("table", {}, html("thead", {}, html("tr", {}, head)), html("tbody", {}, body));
  const before = section.querySelector("table");
  if (!before.isEqualNode(table)) before.replaceWith(table);
  const line = section.querySelector(".caption");
  if (line !== null && line.textContent !== caption) line.textContent = caption;
  section.hidden = rows.length === 0 && caption === "";
}

function failureItem(failure, key) {
  const head = [html("b", {}, failure.name), html("small", {}), marked("failure", failure.error)];
  return html("li", {"data-key": key}, failure.traceback === null ? head :
    html("details", {}, html("summary", {}, head), html("pre", {tabindex: 0}, failure.traceback)));
}

// An item stays while its failure is listed, so that an open traceback stays open.
function showFailures(failures, epoch) {
  const section = document.getElementById("failures");
  const list = section.querySelector("ul");
  const keys = failures.map(f => `${epoch} ${f.kind} ${f.id} ${f.error}`);
  [...list.children].filter(item => !keys.includes(item.dataset.key)).forEach(item => item.remove());
  failures.forEach((f, i) => {
    if (list.children[i]?.dataset.key !== keys[i]) {
      list.insertBefore(failureItem(f, keys[i]), list.children[i] ?? null);
    }
    list.children[i].querySelector("small").textContent =
      `${f.kind} ${f.id}${f.worker === null ? "" : ` on ${f.worker}`}, ${ago(f.seconds_ago)}`;
  });
  [...list.children].slice(failures.length).forEach(item => item.remove());
  section.hidden = failures.length === 0;
}

const isUsed = f => f.waiting + f.running + f.done + f.failed > 0;

function describeUnused(functions) {
  const names = functions.filter(f => !isUsed(f) && !f.name.startsWith("tessera.pickled"))
    .map(f => f.name).join(", ");
  return names && `Offered, and not called yet: ${names}`;
}

function describeLosses(status) {
  return [
    ["Workers lost", status.workers_lost],
    ["Chunks lost, and computed again if needed", status.chunks_lost],
    ["Tasks retried", status.tasks_retried],
    ["Overdue tasks repeated", status.tasks_repeated],
    ["Calls retried", status.calls_retried],
  ].filter(([, number]) => number > 0).map(([title, number]) => `${title}: ${count(number)}`).join(" · ");
}

const describeTraffic = total => total === 0 ? "" :
  `Workers have fetched ${bytes(total)} from each other and from clients, including workers that have left.`;

function largestFlows(workers, names) {
  return workers
    .flatMap(worker => worker.fetched_from.map(source => (
      {from: names.get(source.id) ?? "a client, or a worker that is gone", to: worker.name,
       bytes: source.bytes})))
    .sort((a, b) => b.bytes - a.bytes)
    .slice(0, FLOWS_MAX);
}

// The coordinates of "#rrggbb" in Oklab, where distance measures how different two colours look.
function oklab(colour) {
  const times = (matrix, vector) =>
    matrix.map(row => row.reduce((sum, factor, i) => sum + factor * vector[i], 0));
  const linear = [1, 3, 5].map(at => (parseInt(colour.slice(at, at + 2), 16) / 255) ** 2.2);
  const cones = times([[0.412, 0.536, 0.052], [0.212, 0.681, 0.107], [0.088, 0.282, 0.63]], linear);
  return times([[0.21, 0.794, -0.004], [1.978, -2.429, 0.451], [0.026, 0.783, -0.809]],
               cones.map(Math.cbrt));
}

// Colours that are not glaring and show on both light and dark paper, with their distance from the
// nearest colour of the palette.
const candidates = Array.from({length: 4096}, (_, number) =>
  `#${number.toString(16).padStart(3, "0").replace(/./g, "$&$&")}`)
  .map(colour => ({colour, place: oklab(colour), distance: Infinity}))
  .filter(({place: [light, a, b]}) => light > 0.45 && light < 0.86 && Math.hypot(a, b) < 0.2);
const palette = [];

// After the first colours, the palette grows by the candidate that differs most from all it has.
function colourAt(index) {
  while (palette.length <= Math.min(index, candidates.length - 1)) {
    const colour = FIRST_COLOURS[palette.length] ??
      candidates.reduce((best, one) => one.distance > best.distance ? one : best).colour;
    const [light, a, b] = oklab(colour);
    for (const one of candidates) {
      const distance = Math.hypot(one.place[0] - light, one.place[1] - a, one.place[2] - b);
      one.distance = Math.min(one.distance, distance);
    }
    palette.push(colour);
  }
  return palette[index % palette.length];
}

// An operation keeps its index in the palette while it is shown, and then frees it for another.
let colourIndices = new Map();
function assignColours(operations) {
  colourIndices = new Map([...colourIndices].filter(([name]) => operations.has(name)));
  const taken = new Set(colourIndices.values());
  let index = 0;
  for (const name of operations.keys()) {
    while (taken.has(index)) index++;
    if (!colourIndices.has(name)) colourIndices.set(name, index++);
  }
}
const colourOf = operation => colourAt(colourIndices.get(operation));

// Where each worker begins, and the row of each of its lanes that has tasks. A few workers have
// their names above them.
function layOut(spans) {
  const lanes = new Map();
  spans.forEach(span => lanes.set(span.worker, (lanes.get(span.worker) ?? new Set()).add(span.lane)));
  const laneHeight = Math.min(18, 360 / [...lanes.values()].reduce((sum, own) => sum + own.size, 0));
  const nameHeight = lanes.size <= 12 ? 20 : 0;
  const ascending = numbers => [...numbers].sort((a, b) => a - b);
  const tops = new Map();
  const rows = new Map();
  let height = 0;
  for (const worker of ascending(lanes.keys())) {
    tops.set(worker, height + nameHeight);
    rows.set(worker, new Map(ascending(lanes.get(worker)).map((lane, row) => [lane, row])));
    height += nameHeight + laneHeight * lanes.get(worker).size;
  }
  return {tops, rows, laneHeight, height, hasNames: nameHeight > 0};
}

function showStream(all, names, nowUs) {
  const section = document.getElementById("stream");
  section.hidden = all.length === 0;
  if (section.hidden) return;
  const end = Math.max(...all.map(span => span.start + span.us));
  const spans = all.filter(span => span.start + span.us > end - WINDOW_US);
  const start = Math.min(end - 1, ...spans.map(span => span.start));
  const picture = section.querySelector("svg");
  const width = picture.clientWidth;
  const scale = width / (end - start);
  const {tops, rows, laneHeight, height, hasNames} = layOut(spans);
  const runners = new Map(spans.filter(span => span.runner).map(span => [span.worker, span.runner]));
  const operations = new Map();
  for (const span of spans) {
    const operation = operations.get(span.operation) ?? {path: "", us: 0};
    const length = Math.max(0.5, span.us * scale - (span.us * scale > 4 ? 1 : 0));
    const top = tops.get(span.worker) + rows.get(span.worker).get(span.lane) * laneHeight;
    operation.path += `M${(span.start - start) * scale} ${top}h${length}v${0.9 * laneHeight}` +
                      `h${-length}z`;
    operation.us += span.us;
    operations.set(span.operation, operation);
  }
  assignColours(operations);
  picture.setAttribute("height", height + 20);
  picture.replaceChildren(
    ...["start", "middle", "end"].flatMap((anchor, i) => [
      svg("line", {x1: width * i / 2, x2: width * i / 2, y1: 0, y2: height + 4}),
      svg("text", {x: width * i / 2, y: height + 16, "text-anchor": anchor},
          ago((nowUs - start - (end - start) * i / 2) / 1e6))]),
    ...[...hasNames ? tops : []].map(([worker, top]) =>
      svg("text", {x: 3, y: top - 4},
          names.get(worker) ?? runners.get(worker) ?? `worker ${worker} (gone)`)),
    ...[...operations].map(([name, {path}]) =>
      svg("path", {d: path, fill: colourOf(name)}, svg("title", {}, name))));
  section.querySelector("ul").replaceChildren(...[...operations].map(([name, {us}]) =>
    html("li", {}, svg("svg", {width: 10, height: 10, "aria-hidden": true},
                       svg("rect", {width: 10, height: 10, fill: colourOf(name)})),
         `${name} ${time(us / 1e6)}`)));
}

function show(status, spans) {
  const names = new Map([...status.lost_workers.map(worker => [worker.id, `${worker.name} (lost)`]),
                         ...status.workers.map(worker => [worker.id, worker.name])]);
  const captions = {functions: describeUnused(status.functions), lost_workers: describeLosses(status),
                    flows: describeTraffic(status.fetched_bytes)};
  const tables = {...status, functions: status.functions.filter(isUsed),
                  flows: largestFlows(status.workers, names)};
  const focused = document.activeElement.href;
  document.getElementById("summary").textContent = [
    status.address, `up ${time(status.seconds)}`, `workers ${status.workers.length}`,
    `threads ${status.threads}`, `clients ${status.clients}`, `tasks ${count(status.tasks_done)}`,
    `moved ${bytes(status.fetched_bytes)}`,
  ].map(fact => fact.replaceAll(" ", "\u00a0")).join(" · ");
  Object.keys(TABLES).forEach(id => showTable(id, tables[id] ?? [], captions[id]));
  document.getElementById("no_workers").hidden = status.workers.length > 0;
  showFailures(status.failures, status.epoch);
  showStream(spans, names, status.seconds * 1e6);
  [...document.links].find(link => link.href === focused)?.focus({preventScroll: true});
}

async function load(path) {
  const response = await fetch(path, {signal: AbortSignal.timeout(PATIENCE_MS)});
  return response.json();
}

let stream = {};
async function refresh() {
  const status = await load("status.json");
  if (stream.epoch !== status.epoch) stream = {epoch: status.epoch, next: 0, spans: []};
  const {next, spans} = await load(`stream/${stream.next}.json`);
  // Where spans were left out, the older ones go too: the gap would look like idleness.
  const kept = next - stream.next > spans.length ? [] : stream.spans;
  const fresh = spans.map(([start, us, worker, lane, operation, , runner]) =>
    ({start, us, worker, lane, operation, runner}));
  stream = {status, epoch: status.epoch, next, spans: [...kept, ...fresh].slice(-SPANS_MAX)};
  show(status, stream.spans);
}

addEventListener("resize", () => stream.status && show(stream.status, stream.spans));

const pause = document.getElementById("pause");
const isPaused = () => pause.getAttribute("aria-pressed") === "true";
pause.addEventListener("click", () => pause.setAttribute("aria-pressed", !isPaused()));

async function tick() {
  if (!document.hidden && !isPaused()) {
    document.getElementById("trouble").hidden = await refresh().then(() => true, () => false);
  }
  setTimeout(tick, REFRESH_MS);
}
tick();
