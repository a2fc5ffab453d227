/**
 * The stream of reports: from the node that served the page, or from another member while that node is unreachable.
 *
 * A member that sends nothing for `silenceMsMax` counts as unreachable. The node that served the page is preferred,
 * because the user chose it. Whichever member feeds the stream also gets the page's requests (source.js).
 */
import { isBehindConnect, setSource } from "./source.js";

/** @import { Report } from "../../browser/responses.ts" */

const silenceMsMax = 3_000;
/** If a timer fires later than this, the page itself was blocked, and messages may still be waiting. */
const timerDelayMsMax = 200;
const retryMs = 500;
const homeRetryMs = 3_000;

/**
 * `onReport`: called with each document, and the origin that it came from.
 * `onUnreachable`: called once no member responds.
 *
 * @param {{ onReport(report: Report, origin: string): void, onUnreachable(): void }} listeners
 */
export function follow({ onReport, onUnreachable }) {
  const home = location.origin;
  let origins = [home];
  let originIndex = 0;
  let failureCount = 0;
  /** @type {{ close(): void } | null} */
  let current = null;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  let retryTimer;

  function next() {
    originIndex = (originIndex + 1) % origins.length;
    failureCount += 1;
    // The address that failed first gets a second attempt, because a proxy then chooses another member.
    if (failureCount > origins.length) {
      onUnreachable();
      retryTimer = setTimeout(connect, retryMs);
    } else connect();
  }

  function connect() {
    clearTimeout(retryTimer);
    const origin = origins[originIndex];
    current = open(origin, { onDocument: (report) => handleReport(origin, report), onLost: next });
  }

  /**
   * @param {string} origin
   * @param {Report} report
   */
  function handleReport(origin, report) {
    const fallbacks = isBehindConnect() ? [] : listFallbacks(report);
    // This member is still starting, or no longer belongs to the cluster.
    if (origin !== home && !fallbacks.includes(origin)) {
      current?.close();
      next();
      return;
    }
    if (report.members !== null) origins = [...new Set([home, ...fallbacks])];
    originIndex = origins.indexOf(origin);
    failureCount = 0;
    setSource(origin, { isPreviousLost: true });
    onReport(report, origin);
  }

  setInterval(() => {
    if (originIndex === 0) return;
    const attempt = open(home, {
      onDocument(report) {
        attempt.close();
        // Stay with the other member until this page's own node is healthy: while it starts, its reports are
        // incomplete.
        if (originIndex === 0 || !report.health.ok) return;
        current?.close();
        originIndex = 0;
        setSource(home, { isPreviousLost: failureCount > 0 });
        onReport(report, home);
        connect();
      },
      onLost: () => undefined,
    });
  }, homeRetryMs);
  connect();
}

/**
 * The origins of the admitted members, which are the only ones that the page may change to.
 *
 * @param {Report} report
 */
export function listFallbacks({ members, contract }) {
  const admitted = (members ?? []).filter(
    ({ role, attestation, slot }) =>
      role !== "pending" && attestation !== "refused" && !contract?.revoked.includes(slot),
  );
  const origins = admitted.flatMap(({ endpoint }) => URL.parse(endpoint)?.origin ?? []);
  // A page that was served over TLS never changes to plain HTTP.
  return origins.filter(
    (origin) => origin.startsWith("https:") || origin.startsWith(location.protocol),
  );
}

/**
 * One connection; `onLost` is called once, unless it was closed from here.
 *
 * @param {string} origin
 * @param {{ onDocument(report: Report): void, onLost(): void }} listeners
 */
function open(origin, { onDocument, onLost }) {
  const socket = new WebSocket(`${origin.replace(/^http/, "ws")}/ws/metrics`);
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  let timer;

  function wait() {
    clearTimeout(timer);
    const dueMs = performance.now() + silenceMsMax;
    timer = setTimeout(
      () => (performance.now() > dueMs + timerDelayMsMax ? wait() : end()),
      silenceMsMax,
    );
  }

  function end() {
    close();
    onLost();
  }

  function close() {
    clearTimeout(timer);
    socket.onclose = null;
    socket.onmessage = null;
    socket.close();
  }

  socket.onclose = end;
  socket.onmessage = ({ data }) => {
    wait();
    onDocument(JSON.parse(data));
  };
  wait();
  return { close };
}
