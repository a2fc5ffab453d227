/** Logs once when an endpoint fails or disagrees with the other endpoints, and again when it recovers. */
import type { Count, Log } from "../../runtime/ports.ts";
import { differsOnlyByLag } from "../contract/commonBlock.ts";
import type { Snapshot } from "../contract/contractReader.ts";
import type { EndpointFailure, EndpointResult, Settled } from "./quorumRead.ts";

export type Disagreements = {
  /** Call this when a read begins, and the returned function with its result. */
  readonly beginRead: () => (settled: Settled<Snapshot>) => void;
  /** Names of the endpoints that were outvoted, or contradicted each other, when they were last asked. */
  readonly disagreeing: () => readonly string[];
};

export function createDisagreementLog(log: Log, count: Count): Disagreements {
  /** The problem of each endpoint at the last read. */
  const problems = new Map<string, string>();
  let disagreeing: readonly string[] = [];
  /** The number of the newest read that each endpoint has been judged by. */
  const judgedReads = new Map<string, number>();
  let readCount = 0;

  function record(readNumber: number, settled: Settled<Snapshot>): void {
    const { agreed } = settled;
    // A slow response may arrive after that to a later read, and is then out of date.
    const isNewest = ({ endpoint }: EndpointFailure | EndpointResult<Snapshot>) =>
      readNumber > (judgedReads.get(endpoint.name) ?? 0);
    // Responses that are too few for a quorum, and all the same, neither accuse nor clear their endpoints.
    const isInconclusive =
      agreed === null && new Set(settled.results.map(({ key }) => key)).size === 1;
    const results = isInconclusive ? [] : settled.results.filter(isNewest);
    const failed = settled.failed.filter(isNewest);
    const references = settled.results.filter(({ key }) => agreed === null || key === agreed.key);
    const outvoted = results.filter(
      ({ key, value }) =>
        key !== agreed?.key &&
        !references.some((other) => other.key !== key && differsOnlyByLag(value, other.value)),
    );
    const asked = [...results, ...failed].map(({ endpoint }) => endpoint.name);
    for (const name of asked) judgedReads.set(name, readNumber);
    disagreeing = [
      ...disagreeing.filter((name) => !asked.includes(name)),
      ...outvoted.map(({ endpoint }) => endpoint.name),
    ];
    for (const { endpoint, value: snapshot, key } of results) {
      const { name } = endpoint;
      if (!outvoted.some((result) => result.endpoint === endpoint)) {
        if (problems.delete(name))
          log.info(
            { event: "resolved", endpoint: name },
            "the endpoint agrees with the others again",
          );
        continue;
      }
      if (problems.get(name) === key) continue;
      problems.set(name, key);
      count("chain_disagreements_total", { endpoint: name });
      const agreedSummary = agreed === null ? null : summarize(agreed.value);
      const fields = { endpoint: name, says: summarize(snapshot), agreed: agreedSummary };
      log.warn(
        fields,
        "the endpoint disagrees about the cluster: it is lagging or returns false data",
      );
    }
    // Without a quorum the read itself fails, and its error names all the failed endpoints.
    if (agreed === null) return;
    for (const { endpoint, reason } of failed) {
      if (problems.get(endpoint.name) === reason) continue;
      problems.set(endpoint.name, reason);
      log.warn(
        { endpoint: endpoint.name, reason },
        "the endpoint is not responding, but others are",
      );
    }
  }

  return {
    beginRead() {
      readCount += 1;
      const readNumber = readCount;
      return (settled) => record(readNumber, settled);
    },
    disagreeing: () => disagreeing,
  };
}

function summarize({ state }: Snapshot): object {
  const { view, block } = state;
  const { mandate, leader, beginnings, roster } = view;
  const beginning = beginnings.at(-1);
  return { block: block.number.toString(), mandate, leader, beginning, rosterHash: roster.hash };
}
