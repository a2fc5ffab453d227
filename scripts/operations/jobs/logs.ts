/** Shows what a job prints, while it runs. */
import { setTimeout as pause } from "node:timers/promises";
import type { Market } from "../worker/market.ts";
import { outputOf } from "./show.ts";

type Part = {
  readonly status: string;
  readonly attempt: number;
  readonly from: number;
  readonly next: number;
  readonly text: string;
};

export type Screen = {
  /** Gets the job's output in whole lines, without the end of the last. */
  print(lines: string): void;
  /** Gets what is not the job's output. */
  remark(sentence: string): void;
};

const underWay = ["open", "assigned", "preparing", "running", "paused"];
const textLengthMax = 65_536;

/** @returns the job's state, and the end of all that was printed */
export async function showLog(
  market: Pick<Market, "ask">,
  { id, follow }: { readonly id: string; readonly follow: boolean },
  { print, remark }: Screen,
  pauseMs = 1_000,
): Promise<{ readonly id: string; readonly status: string; readonly text: string }> {
  let [attempt, next, text, unended] = [0, 0, "", ""];
  const endLine = () => {
    if (unended !== "") print(unended);
    unended = "";
  };
  const show = (more: string) => {
    text = (text + more).slice(-textLengthMax);
    const all = unended + more;
    const end = all.lastIndexOf("\n");
    if (end >= 0) print(all.slice(0, end));
    unended = all.slice(end + 1);
    if (unended.length > textLengthMax) endLine();
  };
  for (;;) {
    const query = { from: String(next), attempt: String(attempt) };
    const part = await market.ask<Part>("GET /api/v1/jobs/:id/log", { params: { id }, query });
    if (part.attempt !== attempt) {
      endLine();
      if (part.attempt > 1) remark(`${id}: attempt ${part.attempt}`);
      [attempt, next, text] = [part.attempt, 0, ""];
    }
    if (part.from > next) remark(`${id}: ${part.from - next} characters are no longer kept`);
    show(part.text);
    next = part.next;
    const { status } = part;
    if (!follow || !underWay.includes(status)) {
      if (text === "") show((await outputOf(market, id)) ?? "");
      endLine();
      const none = "; it has printed nothing, or its worker does not share that";
      remark(`${id} is ${status}${text === "" && attempt > 0 ? none : ""}`);
      return { id, status, text };
    }
    await pause(pauseMs);
  }
}
