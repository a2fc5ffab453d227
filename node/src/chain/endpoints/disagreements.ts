/** Logs once when an endpoint fails or disagrees with the other endpoints, and again when it recovers. */
import type { Count, Log } from "../../runtime/ports.ts";
import { differsOnlyByLag } from "../contract/commonBlock.ts";
import type { Snapshot } from "../contract/contractReader.ts";
import type { Settled } from "./quorumRead.ts";

export type Disagreements = {
  /** Call this with the result of every read. */
  readonly record: (settled: Settled<Snapshot>) => void;
  /** Names of the endpoints that were outvoted, or contradicted each other, when they were last asked. */
  readonly disagreeing: () => readonly string[];
};

export function createDisagreementLog(log: Log, count: Count): Disagreements {
  /** The problem of each endpoint at the last read. */
  const problems = new Map<string, string>();
  let disagreeing: readonly string[] = [];

  function record({ results, failed, agreed }: Settled<Snapshot>): void {
    const references = results.filter(({ key }) => agreed === null || key === agreed.key);
    const outvoted = results.filter(
      ({ key, value }) =>
        key !== agreed?.key &&
        !references.some((other) => other.key !== key && differsOnlyByLag(value, other.value)),
    );
    const asked = [...results, ...failed].map(({ endpoint }) => endpoint.name);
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

  return { record, disagreeing: () => disagreeing };
}

function summarize({ state }: Snapshot): object {
  const { view, block } = state;
  const { mandate, leader, beginnings, roster } = view;
  const beginning = beginnings.at(-1);
  return { block: block.number.toString(), mandate, leader, beginning, rosterHash: roster.hash };
}
