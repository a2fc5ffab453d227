/** Does one job at a time, while the user wants that and the page is visible. Phones suspend hidden pages. */
import { newKey, openMarket } from "/market.js";

const capabilities = { cpu: 1, memoryMb: 512, docker: false, wasm: true };
const [lookMs, beatMs, listedMax] = [1_000, 10_000, 20];
const [button, status, list, keyText] = ["button", "[role=status]", "ol", "code"].map((selector) =>
  document.querySelector(selector),
);
const say = (sentence) => {
  status.textContent = sentence;
};

localStorage.workerKey ??= newKey();
keyText.textContent = `0x${localStorage.workerKey}`;
const pause = () => new Promise((resolve) => setTimeout(resolve, lookMs));
let market;
while (market === undefined) {
  market = await openMarket(localStorage.workerKey).catch((error) => {
    say(`The cluster does not answer yet: ${error.message}`);
    return pause();
  });
}
say("");

let isWanted = false;
let working = new AbortController();
let ended = Promise.resolve();
button.disabled = false;
button.onclick = () => {
  isWanted = !isWanted;
  button.textContent = isWanted ? "Stop" : "Start";
  update();
};
document.onvisibilitychange = update;

function update() {
  working.abort();
  working = new AbortController();
  const { signal } = working;
  if (isWanted && !document.hidden) ended = ended.then(() => workUntil(signal));
}

async function workUntil(signal) {
  // Keeps the screen on. Browsers offer that only over HTTPS.
  const lock = await navigator.wakeLock?.request().catch(() => undefined);
  const beat = (free) => market.speak("/api/v1/workers/heartbeat", { free }).catch(() => undefined);
  const beating = setInterval(() => beat(true), beatMs);
  for (let isRegistered = false; !signal.aborted; ) {
    try {
      if (!isRegistered) await market.speak("/api/v1/workers/register", { capabilities });
      isRegistered = true;
      say(`${market.address} waits for a job.`);
      // Secret variables are for workers that can open them.
      const offer = (await market.offers()).find(({ env }) => env === null);
      if (offer !== undefined) note(`${offer.id}: ${await attempt(offer.id, signal)}`);
    } catch (error) {
      isRegistered = false;
      say(error.message);
    }
    await pause();
  }
  clearInterval(beating);
  await Promise.all([beat(false), lock?.release()]);
  say("Stopped.");
}

function note(sentence) {
  list.prepend(Object.assign(document.createElement("li"), { textContent: sentence }));
  list.children[listedMax]?.remove();
}

/** @returns what became of the job */
async function attempt(id, leaving) {
  const { fence, leaseMs, job } = await market.speak(`/api/v1/jobs/${id}/claim`);
  const tell = (act, more) => market.speak(`/api/v1/jobs/${id}/${act}`, { fence, ...more });
  const stopping = new AbortController();
  const renewing = setInterval(async () => {
    const { wanted } = await tell("heartbeat", { state: "running" }).catch((error) => ({
      wanted: error.status < 429 ? "stop" : "run",
    }));
    // A Web Worker cannot pause, so a paused job is given back too.
    if (wanted !== "run") stopping.abort();
  }, leaseMs / 3);
  const signal = AbortSignal.any([leaving, stopping.signal]);
  try {
    say(`Works at ${id}.`);
    const { exitCode, output, files } = await run(job, signal);
    // The output of a failure is not sent: its creator would have the answer for free.
    if (exitCode !== 0) throw new Error(`exit code ${exitCode}`);
    const result = [];
    for (const [, bytes] of files) result.push(await market.upload(bytes));
    await tell("complete", { result, names: files.map(([path]) => path), exitCode, output });
    return "done";
  } catch (error) {
    await (signal.aborted ? tell("release") : tell("fail", { error: error.message }));
    return signal.aborted ? "given back" : `failed: ${error.message}`;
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
