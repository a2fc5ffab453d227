/** Makes long timers fire when `performance.now()` says that they are due. Without a hop, Node.js fires them as usual. */
import promises from "node:timers/promises";
import { gatewayLimits } from "../../../../simulator/src/gatewayRelay.ts";
import type { Cuts } from "./cuts.ts";

type Callback = (...args: unknown[]) => void;
type Pending = { readonly dueMs: number; readonly isCut?: boolean; readonly fire: () => void };

const longMsMin = 30_000;
const checkEveryMs = 100;
const real = { setTimeout, setInterval, clearTimeout, pause: promises.setTimeout };
const pending = new Map<unknown, Pending>();

export function moveLongTimers(cuts: Cuts): void {
  Object.assign(globalThis, {
    setTimeout: wrap("setTimeout"),
    setInterval: wrap("setInterval"),
    clearTimeout: clear,
    clearInterval: clear,
  });
  Object.assign(promises, { setTimeout: pause });
  real.setInterval(fireDue, checkEveryMs, cuts).unref();
}

function wrap(kind: "setTimeout" | "setInterval") {
  return (callback: Callback, ms = 0, ...args: unknown[]): NodeJS.Timeout => {
    if (ms < longMsMin) return real[kind](callback, ms, ...args);
    const timer = real[kind](fire, ms);
    const refreshReal = timer.refresh.bind(timer);
    function refresh(): NodeJS.Timeout {
      const isCut = ms === gatewayLimits.totalMs;
      pending.set(timer, { dueMs: performance.now() + ms, isCut, fire });
      return refreshReal();
    }
    function fire(): void {
      if (!pending.delete(timer)) return;
      // A timeout is not cleared, because its owner may refresh it.
      if (kind === "setInterval") refresh();
      else timer.unref();
      callback(...args);
    }
    return Object.assign(refresh(), { refresh });
  };
}

function clear(timer: NodeJS.Timeout | undefined): void {
  if (pending.delete(timer) && timer !== undefined) Reflect.deleteProperty(timer, "refresh");
  real.clearTimeout(timer);
}

function pause(...[ms = 0, value, options]: Parameters<typeof real.pause>): Promise<unknown> {
  if (ms < longMsMin) return real.pause(ms, value, options);
  const ended = new AbortController();
  const signal = AbortSignal.any([ended.signal, options?.signal ?? ended.signal]);
  return new Promise((resolve, reject) => {
    pending.set(ended, { dueMs: performance.now() + ms, fire: () => resolve(value) });
    real.pause(ms, value, { ...options, signal }).then(resolve, reject);
  }).finally(() => {
    pending.delete(ended);
    ended.abort();
  });
}

function fireDue(cuts: Cuts): void {
  const nowMs = performance.now();
  const isGateway = [...pending.values()].some(({ isCut }) => isCut);
  // After the clock, because the test holds the cuts before it hops.
  const state = isGateway ? cuts.read() : null;
  let cutCount = 0;
  for (const { dueMs, isCut, fire } of pending.values()) {
    if (dueMs > nowMs || (isCut && state === "held")) continue;
    if (isCut) cutCount += 1;
    fire();
  }
  if (state === "released") cuts.write(cutCount);
}
