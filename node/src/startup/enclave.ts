import { wronglyLeftToHost } from "../config/leftToHost.ts";
import { reasonOf } from "../errors.ts";
import { type Enclave, openEnclave } from "../tee/own/enclave.ts";
import type { NodeParts } from "./nodeParts.ts";

const withoutAgent =
  "no new quotes or secrets: this node cannot start, and members refuse its new channels once its last quote is old";

/** Resolves once the guest agent has returned this node's identity. */
export async function askGuestAgent({
  config,
  files,
  log,
  nodeState: { dependencies },
  onWaiting,
  signal,
}: NodeParts): Promise<Enclave> {
  const note = dependencies.add("guest agent", withoutAgent);
  const enclave = await openEnclave({
    endpoint: config.dstackEndpoint,
    walletSecret: files.walletSecret,
    log: log.child({ part: "tee" }),
    onWaiting(reason) {
      note(reason);
      onWaiting(`the guest agent: ${reason}`);
    },
    signal,
  });
  note(null);

  async function noted<Result>(call: Promise<Result>): Promise<Result> {
    try {
      const result = await call;
      note(null);
      return result;
    } catch (error) {
      note(reasonOf(error));
      throw error;
    }
  }

  // Minutes pass between two quotes. A key that nothing uses is the cheapest thing to ask for.
  dependencies.addProbe(() => noted(enclave.secret("health")));
  return {
    ...enclave,
    quote: (reportData) => noted(enclave.quote(reportData)),
    secret: (path) => noted(enclave.secret(path)),
  };
}

/** Whether the host may choose whom this node trusts. The host would then control this member. */
export function isInHostsHand({ log, onWaiting }: NodeParts, { allowedEnvs }: Enclave): boolean {
  const wrongly = wronglyLeftToHost(allowedEnvs);
  if (wrongly.length === 0) return false;
  const why = `its app-compose.json lets the host set ${wrongly.join(", ")} (allowed_envs)`;
  onWaiting(`nothing: ${why}; deploy one that \`npx dstack-cluster app-compose\` writes`);
  log.error({ variables: wrongly }, `this node does not take part: ${why}`);
  return true;
}
