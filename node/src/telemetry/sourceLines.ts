/**
 * Translates the positions in a bundle that a stack trace names into source files and lines. The source map is read only
 * then, because Node.js's `--enable-source-maps` would parse it at every start, and keep it in memory.
 */
import { readFileSync, statSync } from "node:fs";
import { SourceMap } from "node:module";

/**
 * @param bundleUrl the URL of a file that may have a source map beside it
 * @param loadedMs when the bundle was loaded, in milliseconds since the Unix epoch
 */
export function withSourceLines(text: string, bundleUrl: string, loadedMs: number): string {
  const map = text.includes(bundleUrl) ? readSourceMap(bundleUrl, loadedMs) : null;
  if (map === null) return text;
  return text.replaceAll(/(file:\S+):(\d+):(\d+)/g, (position, url, line, column) => {
    const origin = map.findOrigin(Number(line), Number(column));
    if (url !== bundleUrl || !("fileName" in origin)) return position;
    return `${new URL(origin.fileName, bundleUrl)}:${origin.lineNumber}:${origin.columnNumber}`;
  });
}

/** @returns null if there is none, or if an upgrade has replaced it since the bundle was loaded */
function readSourceMap(bundleUrl: string, loadedMs: number): SourceMap | null {
  const file = new URL(`${bundleUrl}.map`);
  try {
    if (statSync(file).ctimeMs > loadedMs) return null;
    return new SourceMap(JSON.parse(readFileSync(file, "utf8")));
  } catch {
    return null;
  }
}
