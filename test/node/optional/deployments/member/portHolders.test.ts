import { expect, test } from "vitest";
import {
  formatOwner,
  ownerLabel,
  replicaKeyLabel,
} from "../../../../../node/src/optional/deployments/member/containers.ts";
import type { Engine } from "../../../../../node/src/optional/deployments/member/engine.ts";
import {
  isGivenUp,
  startOnFreePorts,
} from "../../../../../node/src/optional/deployments/member/portHolders.ts";
import type { Member, Replica } from "../../../../../node/src/optional/deployments/tables.ts";

const endpoint = "http://127.0.0.1:8082";
const members = new Map([
  ["0xa1", { member: "0xa1", endpoint, standing: "member" } as Member],
  ["0xb2", { member: "0xb2", endpoint, standing: "removed" } as Member],
]);
const replicas = new Map([
  ["web/1-0", { member: "0xa1", state: "lost" } as Replica],
  ["web/2-0", { member: "0xa1", state: "healthy" } as Replica],
  ["web/3-0", { member: "0xa1", state: "stopping" } as Replica],
  ["api/4-0", { member: "0xa1", state: "lost" } as Replica],
]);
const labelReplica = (replicaKey: string, owner = formatOwner("0xa1", endpoint)) => ({
  [replicaKeyLabel]: replicaKey,
  [ownerLabel]: owner,
});

/** An engine on which a container with these labels holds port 8000. */
function createMachine(Labels: object) {
  const holder = {
    Id: "held",
    Names: ["/holder"],
    Labels,
    Ports: [{ PublicPort: 8_000, Type: "tcp" }],
  };
  const state = { isHeld: true, calls: [] as string[] };
  const engine = {
    json: async () => (state.isHeld ? [holder] : []),
    async bytes(_method: string, path: string) {
      state.calls.push(path);
      state.isHeld = false;
    },
  } as unknown as Engine;
  const start = (beforeBind: (isRetry: boolean) => void = () => undefined) =>
    startOnFreePorts(
      {
        workloadHost: { engine },
        replica: { deployment: "web", published: [8_000] },
        isGivenUp: (each) => isGivenUp({ members, replicas }, each),
      },
      async (isRetry) => {
        beforeBind(isRetry);
        if (state.isHeld) throw new Error("Bind for 127.0.0.1:8000 failed");
        state.calls.push("start");
      },
    );
  return { state, start };
}

test.each([
  ["a lost replica", labelReplica("web/1-0")],
  ["a removed member's replica", labelReplica("web/9-0", formatOwner("0xb2", endpoint))],
])("%s is stopped before its replacement starts", async (_, labels) => {
  const { state, start } = createMachine(labels);
  await start();
  expect(state.calls).toEqual(["/containers/held/stop", "start"]);
});

test.each([
  ["a container that is not a replica", {}],
  ["a healthy replica", labelReplica("web/2-0")],
  ["a replica that its member is stopping", labelReplica("web/3-0")],
  ["a replica that this member has not heard of", labelReplica("web/9-0")],
  ["another deployment's lost replica", labelReplica("api/4-0")],
  ["another cluster's replica", labelReplica("web/1-0", formatOwner("0xa1", "http://127.0.0.1:9"))],
  ["a replica that does not name its member", { [replicaKeyLabel]: "web/1-0" }],
])("%s keeps the port, and is named", async (_, labels) => {
  const { state, start } = createMachine(labels);
  await expect(start()).rejects.toThrow(
    /^port 8000 of its machine is taken by the container holder/,
  );
  expect(state.calls).toEqual([]);
});

test("a lost replica is stopped again if its member restarts it first", async () => {
  const { state, start } = createMachine(labelReplica("web/1-0"));
  await start((isRetry) => {
    state.isHeld ||= !isRetry;
  });
  expect(state.calls).toEqual(["/containers/held/stop", "/containers/held/stop", "start"]);
});

test("a failure that has nothing to do with the port is passed on", async () => {
  const failing = createMachine({}).start(() => {
    throw new Error("its guard did not start");
  });
  await expect(failing).rejects.toThrow("its guard did not start");
});
