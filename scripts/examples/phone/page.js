/**
 * Runs one job at a time, while the user has enabled the worker and the page is visible. Phones suspend hidden pages.
 */
import { newKey, openMarket } from "/market.js";

const capabilities = { cpu: 1, memoryMb: 512, docker: false, wasm: true };
const [pollIntervalMs, heartbeatIntervalMs, listedMax] = [1_000, 10_000, 20];
const [button, status, list, keyText] = ["button", "[role=status]", "ol", "code"].map((selector) =>
  document.querySelector(selector),
);
const showStatus = (sentence) => {
  status.textContent = sentence;
};

localStorage.workerKey ??= newKey();
keyText.textContent = `0x${localStorage.workerKey}`;
const pause = () => new Promise((resolve) => setTimeout(resolve, pollIntervalMs));
let market;
while (market === undefined) {
  market = await openMarket(localStorage.workerKey).catch((error) => {
    showStatus(`The cluster is not reachable yet: ${error.message}`);
    return pause();
  });
}
showStatus("");

let isEnabled = false;
let working = new AbortController();
let ended = Promise.resolve();
button.disabled = false;
button.onclick = () => {
  isEnabled = !isEnabled;
  button.textContent = isEnabled ? "Stop" : "Start";
  update();
};
document.onvisibilitychange = update;

function update() {
  working.abort();
  working = new AbortController();
  const { signal } = working;
  if (isEnabled && !document.hidden) ended = ended.then(() => workUntil(signal));
}

async function workUntil(signal) {
  // Keeps the screen on. Browsers offer the wake lock only over HTTPS.
  const lock = await navigator.wakeLock?.request().catch(() => undefined);
  const sendHeartbeat = (free) =>
    market.signedCall("/api/v1/workers/heartbeat", { free }).catch(() => undefined);
  const heartbeatTimer = setInterval(() => sendHeartbeat(true), heartbeatIntervalMs);
  for (let isRegistered = false; !signal.aborted;) {
    try {
      if (!isRegistered) await market.signedCall("/api/v1/workers/register", { capabilities });
      isRegistered = true;
      showStatus(`${market.address} is waiting for a job.`);
      // Skip jobs with secret environment variables, which this worker cannot decrypt.
      const offer = (await market.offers()).find(({ env }) => env === null);
      if (offer !== undefined) addLogEntry(`${offer.id}: ${await attempt(offer.id, signal)}`);
    } catch (error) {
      isRegistered = false;
      showStatus(error.message);
    }
    await pause();
  }
  clearInterval(heartbeatTimer);
  await Promise.all([sendHeartbeat(false), lock?.release()]);
  showStatus("Stopped.");
}

function addLogEntry(sentence) {
  list.prepend(Object.assign(document.createElement("li"), { textContent: sentence }));
  list.children[listedMax]?.remove();
}

/**
 * Claims and runs a job.
 * @returns its outcome, as text for the log
 */
async function attempt(id, shutdown) {
  const { fence, leaseMs, job } = await market.signedCall(`/api/v1/jobs/${id}/claim`);
  const report = (action, fields) =>
    market.signedCall(`/api/v1/jobs/${id}/${action}`, { fence, ...fields });
  const stopping = new AbortController();
  const renewing = setInterval(async () => {
    const { wanted } = await report("heartbeat", { state: "running" }).catch((error) => ({
      wanted: error.status < 429 ? "stop" : "run",
    }));
    // A Web Worker cannot be paused, so a request to pause also releases the job.
    if (wanted !== "run") stopping.abort();
  }, leaseMs / 3);
  const signal = AbortSignal.any([shutdown, stopping.signal]);
  try {
    showStatus(`Running job ${id}.`);
    const { exitCode, output, files } = await run(job, signal);
    // The output of a failed job is not sent, because the job's creator would get the result without paying.
    if (exitCode !== 0) throw new Error(`exit code ${exitCode}`);
    const result = [];
    for (const [, bytes] of files) result.push(await market.upload(bytes));
    await report("complete", { result, names: files.map(([path]) => path), exitCode, output });
    return "done";
  } catch (error) {
    await (signal.aborted ? report("release") : report("fail", { error: error.message }));
    return signal.aborted ? "released" : `failed: ${error.message}`;
  } finally {
    clearInterval(renewing);
  }
}

async function run({ module: program, command: args, inputs: cids, namedInputs = [] }, signal) {
  const module = await market.download(program);
  const inputs = new Map();
  for (const cid of cids) inputs.set(cid, await market.download(cid));
  for (const { path, cid } of namedInputs) inputs.set(path, inputs.get(cid));
  signal.throwIfAborted();
  const worker = new Worker("/run.js", { type: "module" });
  return new Promise((resolve, reject) => {
    worker.onmessage = ({ data }) => resolve(data);
    worker.onerror = () => reject(new Error("this browser cannot run the module"));
    signal.onabort = () => reject(signal.reason);
    worker.postMessage({ module, args, inputs });
  }).finally(() => worker.terminate());
}
