/** Records all that a rehearsal's gateway can read after it has ended TLS, in a file for each connection and direction. */
import { mkdirSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

/** @returns a module for `--import`. In the rehearsal's own process, only the gateway accepts TLS. */
export function recordGateway(folder: string): string {
  mkdirSync(folder);
  const code = `
    import { appendFileSync } from "node:fs";
    import { TLSSocket } from "node:tls";
    const numbers = new WeakMap();
    let count = 0;
    for (const name of process.argv.includes("--rehearse") ? ["push", "write"] : []) {
      const original = TLSSocket.prototype[name];
      TLSSocket.prototype[name] = function (bytes, ...rest) {
        if (bytes && this._tlsOptions.isServer) {
          const number = numbers.getOrInsertComputed(this, () => count++);
          appendFileSync(${JSON.stringify(folder)} + "/" + number + "-" + name, bytes);
        }
        return original.call(this, bytes, ...rest);
      };
    }`;
  return `data:text/javascript;base64,${Buffer.from(code).toString("base64")}`;
}

export function readGatewayRecord(folder: string): string {
  return readdirSync(folder)
    .map((name) => readFileSync(join(folder, name), "latin1"))
    .join("\n");
}
