/** Shows what a job prints, while it runs. */
import { setTimeout as pause } from "node:timers/promises";
import { stopProgress } from "../../lib/progress.ts";
import { fetchOutput } from "./show.ts";
import type { Market } from "./worker/market.ts";

type LogChunk = {
  readonly status: string;
  readonly attempt: number;
  readonly from: number;
  readonly next: number;
  readonly text: string;
};

export type LogOutput = {
  /** Receives the job's output in whole lines, without the last line break. */
  print(lines: string): void;
  /** Receives messages that are not the job's output. */
  printStatus(message: string): void;
};

const activeStatuses = ["open", "assigned", "preparing", "running", "paused"];
const textLengthMax = 65_536;

/** @returns the job's status, and the tail of its output */
export async function showLog(
  market: Pick<Market, "call">,
  { id, follow }: { readonly id: string; readonly follow: boolean },
  { print, printStatus }: LogOutput,
  pauseMs = 1_000,
): Promise<{ readonly id: string; readonly status: string; readonly text: string }> {
  let [attempt, nextOffset, text, partialLine] = [0, 0, "", ""];
  const flushPartialLine = () => {
    if (partialLine !== "") print(partialLine);
    partialLine = "";
  };
  const show = (newText: string) => {
    text = (text + newText).slice(-textLengthMax);
    const bufferedText = partialLine + newText;
    const lastLineBreak = bufferedText.lastIndexOf("\n");
    if (lastLineBreak >= 0) print(bufferedText.slice(0, lastLineBreak));
    partialLine = bufferedText.slice(lastLineBreak + 1);
    if (partialLine.length > textLengthMax) flushPartialLine();
  };
  for (;;) {
    const query = { from: String(nextOffset), attempt: String(attempt) };
    const chunk = await market.call<LogChunk>("GET /api/v1/jobs/:id/log", {
      params: { id },
      query,
    });
    if (chunk.attempt !== attempt) {
      flushPartialLine();
      if (chunk.attempt > 1) printStatus(`${id}: attempt ${chunk.attempt}`);
      [attempt, nextOffset, text] = [chunk.attempt, 0, ""];
    }
    if (chunk.from > nextOffset)
      printStatus(`${id}: ${chunk.from - nextOffset} characters are no longer kept`);
    stopProgress();
    show(chunk.text);
    nextOffset = chunk.next;
    const { status } = chunk;
    if (!follow || !activeStatuses.includes(status)) {
      if (text === "") show((await fetchOutput(market, id)) ?? "");
      flushPartialLine();
      const noOutputNote = "; it has printed nothing, or its worker does not share that";
      printStatus(`${id} is ${status}${text === "" && attempt > 0 ? noOutputNote : ""}`);
      return { id, status, text };
    }
    await pause(pauseMs);
  }
}
