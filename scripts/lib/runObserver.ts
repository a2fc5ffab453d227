/** Lets a report see what a command prints and how its RPC calls fail, wherever that happens. A process runs one command. */
import type { Endpoint } from "../../node/src/chain/endpoints/rpc.ts";

export type RunObserver = {
  onOutput(text: string): void;
  wrapEndpoint(rpc: Endpoint): Endpoint;
};

let observer: RunObserver | null = null;

export function setRunObserver(next: RunObserver | null): void {
  observer = next;
}

export function observeOutput(text: string): void {
  observer?.onOutput(text);
}

export function observeEndpoint(rpc: Endpoint): Endpoint {
  return observer?.wrapEndpoint(rpc) ?? rpc;
}
