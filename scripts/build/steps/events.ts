/**
 * The events that a running script reports to `together.ts`. Each is a line of JSON with a marker prefix, mixed into
 * the script's other output.
 */

/** The environment variable that tells a script to report events. */
export const eventsVariable = "TEST_STEP_EVENTS";

export type Failure = {
  readonly name: string;
  /** The error message, as a single line. */
  readonly reason: string;
  /** The shell command that reruns just this test or its file. */
  readonly command: string;
};

export type StepEvent =
  | { readonly kind: "progress"; readonly testsDone: number }
  | { readonly kind: "failure"; readonly failure: Failure };

const marker = "::step-event::";

export function formatEvent(event: StepEvent): string {
  return `${marker}${JSON.stringify(event)}`;
}

/** @returns null for a line of ordinary output, or an event that was cut off when its script crashed */
export function parseEvent(line: string): StepEvent | null {
  if (!line.startsWith(marker)) return null;
  try {
    return JSON.parse(line.slice(marker.length)) as StepEvent;
  } catch {
    return null;
  }
}
