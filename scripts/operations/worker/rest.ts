/** Pauses a job's program while its creator or this machine's owner asks for that. */
import type { Running } from "./program.ts";

export type Resting = {
  /** @param cpu processors that the program may use */
  begin(running: Pick<Running, "pause">, cpu: number): void;
  ask(who: "creator" | "owner", isToRest: boolean): void;
  /** Processors that the program may be using now. */
  cpu(): number;
  end(): void;
};

export function createResting(): Resting {
  const askedBy = new Set<"creator" | "owner">();
  let program: { readonly running: Pick<Running, "pause">; readonly cpu: number } | null = null;
  let isPaused = false;
  let changing: Promise<void> = Promise.resolve();

  // Changes go one after the other: of two at once, nobody knows which is the last.
  function adjust(): void {
    changing = changing.then(async () => {
      const isToRest = askedBy.size > 0;
      if (program === null || isPaused === isToRest) return;
      isPaused = isToRest;
      await program.running.pause(isToRest);
    });
  }

  return {
    begin(running, cpu) {
      program = { running, cpu };
      adjust();
    },
    ask(who, isToRest) {
      if (isToRest) askedBy.add(who);
      else askedBy.delete(who);
      adjust();
    },
    cpu: () => (program === null || isPaused ? 0 : program.cpu),
    end() {
      program = null;
    },
  };
}
