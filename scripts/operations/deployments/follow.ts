/** `deployment logs --follow`: asks for each replica's new output again and again, also of replicas that start later. */
import { setTimeout as pause } from "node:timers/promises";
import { RefusedError } from "../../../node/client/index.ts";
import type { Output } from "../../../node/src/services/deployments/member/output.ts";
import { reasonOf } from "../../lib/failure.ts";
import type { Cluster } from "./open.ts";
import { deploymentOf } from "./wait.ts";

type Following = {
  readonly name: string;
  readonly tail: number;
  readonly replica?: string;
  readonly say: (line: string) => void;
  /** For what keeps a replica's output away. Each reason that lasts is told once. */
  readonly complain: (line: string) => void;
};

/** Shorter than the pause before a restart, which removes the old container's output. */
const lookMs = 500;
/** The most that a member returns at once. */
const linesMax = 10_000;

/** Resolves once the deployment, or the one replica, is gone. Members that are away for a time do not end it. */
export async function follow(cluster: Pick<Cluster, "call" | "text">, wanted: Following) {
  const { name, replica, complain } = wanted;
  const readers = new Map<string, ReturnType<typeof readerOf>>();
  for (let tail = wanted.tail; ; tail = linesMax) {
    const shown = await deploymentOf(cluster, name).catch((error: unknown) => {
      if (error instanceof RefusedError && error.status === 404) return null;
      if (error instanceof RefusedError && error.status < 429) throw error;
      complain(reasonOf(error));
      return undefined;
    });
    if (shown === null) return;
    const ids = shown?.replicas.filter(({ state }) => state !== "lost").map(({ id }) => id);
    if (replica !== undefined && ids?.includes(replica) === false) return;
    for (const id of ids?.filter((each) => each === (replica ?? each)) ?? []) {
      const read = readers.get(id) ?? readerOf(cluster, wanted, id, tail);
      readers.set(id, read);
      void read();
    }
    await pause(lookMs);
  }
}

/** @returns a function that prints the replica's new lines. A slow member holds up only its own replicas */
function readerOf({ text }: Pick<Cluster, "text">, wanted: Following, id: string, first: number) {
  const { name, say, complain } = wanted;
  let [tail, isBusy] = [first, false];
  let after: string | null = null;
  let problem: string | undefined;
  let repeats = 0;
  return async (): Promise<void> => {
    if (isBusy) return;
    isBusy = true;
    const query = new URLSearchParams({ replica: id, tail: `${tail}`, ...(after && { after }) });
    const output: Output & { readonly problem?: string } = await text(
      `/api/v1/deployments/${name}/output?${query}`,
    )
      .then(JSON.parse)
      .catch((error: unknown) => ({ text: "", until: after, problem: reasonOf(error) }));
    repeats = output.problem === problem ? repeats + 1 : 0;
    if (output.problem === undefined) tail = linesMax;
    // A replica that has ended since it was listed is unknown once, and is not asked again.
    else if (repeats === 1) complain(`${id}: ${output.problem}`);
    const lines = output.text === "" ? [] : output.text.replace(/\n$/, "").split("\n");
    for (const line of lines) say(`${id} | ${line}`);
    [after, problem, isBusy] = [output.until, output.problem, false];
  };
}
