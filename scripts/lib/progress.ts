/** Reports the progress of a long transfer. */
import { printProgress } from "./terminal.ts";

const intervalMs = 5_000;

/** @returns a function that prints its text on a terminal, at most every few seconds, and never for short work */
export function createProgressReporter(): (text: string) => void {
  let lastMs = performance.now();
  return (text) => {
    if (performance.now() - lastMs < intervalMs) return;
    lastMs = performance.now();
    printProgress(text);
  };
}

export function formatSize(bytes: number): string {
  if (bytes < 1e6) return `${Math.ceil(bytes / 1e3)} kB`;
  return bytes < 1e9 ? `${(bytes / 1e6).toFixed(1)} MB` : `${(bytes / 1e9).toFixed(2)} GB`;
}
