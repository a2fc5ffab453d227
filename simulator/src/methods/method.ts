import type { AgentVersion } from "../agentVersion.ts";
import type { Fields } from "../http/fields.ts";
import type { Instance } from "../instance.ts";
import { RefusedRequest } from "../refusal.ts";

/** One method of a service: its result becomes the JSON body of the response. */
export type Method = (instance: Instance, fields: Fields) => unknown;

/** A method, and the versions of the guest agent that have it. */
export type MethodRow = {
  readonly call: Method;
  /** Whether a real agent makes a quote for this method. Info does, because it reads the registers from one. */
  readonly makesQuote?: true;
  readonly isSupportedBy?: (version: AgentVersion) => boolean;
};

/** @throws RefusedRequest if `version` has no method of that name */
export function findMethod(
  methods: ReadonlyMap<string, MethodRow>,
  name: string,
  version: AgentVersion,
): Method {
  const entry = methods.get(name);
  if (entry === undefined || entry.isSupportedBy?.(version) === false) {
    throw new RefusedRequest(`Service not found: ${name}`);
  }
  return async (instance, fields) => {
    const { quoteQueue } = instance;
    await (entry.makesQuote ? quoteQueue.waitForQuote() : quoteQueue.waitForThread());
    return entry.call(instance, fields);
  };
}
