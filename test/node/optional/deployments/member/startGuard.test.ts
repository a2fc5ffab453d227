import { createServer } from "node:net";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import type { WorkloadHost } from "../../../../../node/src/optional/deployments/member/containers.ts";
import { EngineError } from "../../../../../node/src/optional/deployments/member/engine.ts";
import {
  guardRole,
  guardSocket,
  nowMs,
} from "../../../../../node/src/optional/deployments/member/guard.ts";
import { createGuardClient } from "../../../../../node/src/optional/deployments/member/startGuard.ts";
import { temporaryFolder } from "../../../../support/folders.ts";

test("the image of the guard process is created once per machine", async () => {
  let images = 0;
  const respond = (path: string) => {
    if (path.startsWith("/images/") && images === 0) throw new EngineError(404, "no such image");
    return path === "/containers/create" ? { Id: "1" } : [];
  };
  for (const _member of ["first", "second"]) {
    const folder = temporaryFolder();
    const guard = createServer((node) => node.once("data", () => node.end(guardRole)));
    onTestFinished(() => void guard.close());
    const engine = {
      json: async (_method: string, path: string) => respond(path),
      async bytes(_method: string, path: string) {
        if (path === "/images/create") images += 1;
        if (path === "/containers/1/start") guard.listen(join(folder, guardSocket));
      },
    };
    const machine = { ownContainer: null, toEnginePath: (path: string) => path };
    const workloadHost = { engine, machine, label: "a=b" } as unknown as WorkloadHost;
    await createGuardClient({ socket: "/engine.sock", folder, lastHeartbeatMs: nowMs }).update(
      workloadHost,
    );
    expect(guard.listening).toBe(true);
  }
  expect(images).toBe(1);
});
