/**
 * Lets a test choose when the gateway cuts the connections that are five hours old. A hop also expires every proof. If the cut
 * fell into that moment, the members would need seconds to reconnect, which they do not on a real clock.
 */
import { existsSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/** The file has `held`, `released`, or the number of connections that the gateway has cut since. */
const fileName = "cuts";

export function openCuts(folder: string) {
  const file = join(folder, fileName);
  return {
    read: () => (existsSync(file) ? readFileSync(file, "utf8") : "0"),
    write(state: "held" | "released" | number): void {
      writeFileSync(`${file}.new`, `${state}`);
      renameSync(`${file}.new`, file);
    },
  };
}

export type Cuts = ReturnType<typeof openCuts>;
