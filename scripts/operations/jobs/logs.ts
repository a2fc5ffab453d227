/** Shows what a job prints, while it runs. */
import { setTimeout as pause } from "node:timers/promises";
import type { Market } from "../worker/market.ts";
import { fetchOutput } from "./show.ts";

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
  remark(message: string): void;
};

const activeStatuses = ["open", "assigned", "preparing", "running", "paused"];
const textLengthMax = 65_536;

/** @returns the job's state, and the end of all that was printed */
export async function showLog(
  market: Pick<Market, "ask">,
  { id, follow }: { readonly id: string; readonly follow: boolean },
  { print, remark }: LogOutput,
  pauseMs = 1_000,
): Promise<{ readonly id: string; readonly status: string; readonly text: string }> {
  let [attempt, next, text, partialLine] = [0, 0, "", ""];
  const endLine = () => {
    if (partialLine !== "") print(partialLine);
    partialLine = "";
  };
  const show = (more: string) => {
    text = (text + more).slice(-textLengthMax);
    const all = partialLine + more;
    const end = all.lastIndexOf("\n");
    if (end >= 0) print(all.slice(0, end));
    partialLine = all.slice(end + 1);
    if (partialLine.length > textLengthMax) endLine();
  };
  for (;;) {
    const query = { from: String(next), attempt: String(attempt) };
    const chunk = await market.ask<LogChunk>("GET /api/v1/jobs/:id/log", { params: { id }, query });
    if (chunk.attempt !== attempt) {
      endLine();
      if (chunk.attempt > 1) remark(`${id}: attempt ${chunk.attempt}`);
      [attempt, next, text] = [chunk.attempt, 0, ""];
    }
    if (chunk.from > next) remark(`${id}: ${chunk.from - next} characters are no longer kept`);
    show(chunk.text);
    next = chunk.next;
    const { status } = chunk;
    if (!follow || !activeStatuses.includes(status)) {
      if (text === "") show((await fetchOutput(market, id)) ?? "");
      endLine();
      const none = "; it has printed nothing, or its worker does not share that";
      remark(`${id} is ${status}${text === "" && attempt > 0 ? none : ""}`);
      return { id, status, text };
    }
    await pause(pauseMs);
  }
}
