import * as fc from "fast-check";
import { expect, test } from "vitest";
import { findDeadMachines } from "../../../../scripts/deploy/cvms/lostMembers.ts";
import {
  claimCvms,
  hasAcceptedSharing,
  placeMembers,
} from "../../../../scripts/deploy/cvms/placement.ts";
import type { Cvm, Machine } from "../../../../scripts/deploy/cvms/provider.ts";
import type { Hosting } from "../../../../scripts/deploymentState/deployment.ts";
import { productionImages } from "../../../../scripts/release/osImages.ts";

const [known] = productionImages;
const otherHash = `0x${"ab".repeat(32)}` as const;

function makeMachine(name: string, change: Partial<Machine> = {}): Machine {
  return {
    name,
    region: null,
    device: null,
    gateway: "gateway.test",
    hasRoom: true,
    images: [{ ...known, version: null }],
    ...change,
  };
}

function place(
  machines: readonly Machine[],
  count: number,
  change: Partial<Parameters<typeof placeMembers>[0]> = {},
) {
  const members = Array.from({ length: count }, (_, at) => `node${at + 1}`);
  return placeMembers({
    members,
    placed: {},
    machines,
    osImages: [],
    shareMachines: false,
    ...change,
  });
}

test("no device gets so many members that the others lack a quorum, unless the placement is refused", async () => {
  const machine = fc.record({ device: fc.nat(5), region: fc.nat(2), hasRoom: fc.boolean() });
  await fc.assert(
    fc.property(
      fc.array(machine, { maxLength: 8 }),
      fc.integer({ min: 3, max: 7 }),
      (drawn, count) => {
        const machines = drawn.map(({ device, region, hasRoom }, at) =>
          makeMachine(`m${at}`, { device: `0x${device}`, region: `${region}`, hasRoom }),
        );
        const devices = new Set(
          machines.filter(({ hasRoom }) => hasRoom).map(({ device }) => device),
        );
        const lossMax = Math.floor((count - 1) / 2);
        if (devices.size * lossMax < count) {
          expect(() => place(machines, count)).toThrow(/--share-machines|has room/);
          return;
        }
        const chosen = place(machines, count).map(({ machine }) => machine);
        expect(chosen.filter(({ hasRoom }) => hasRoom)).toHaveLength(count);
        for (const device of devices)
          expect(chosen.filter((one) => one.device === device).length).toBeLessThanOrEqual(lossMax);
      },
    ),
  );
});

test("members go to different regions first", () => {
  const machines = ["a", "a", "b", "c"].map((region, at) => makeMachine(`m${at}`, { region }));
  expect(place(machines, 3).map(({ machine }) => machine.name)).toEqual(["m0", "m2", "m3"]);
});

test("a repeated run keeps the machine that the contract already allows", () => {
  const placed = { node1: { machine: "m0", cvm: "1" }, node2: { machine: "m3", cvm: null } };
  const placements = place(
    ["m0", "m1", "m2", "m3"].map((name) => makeMachine(name)),
    3,
    { placed },
  );
  expect(placements.map(({ member, machine }) => [member, machine.name])).toEqual([
    ["node2", "m3"],
    ["node3", "m1"],
  ]);
});

test("a replacement avoids the machine of the removed member, unless it would have to share another", () => {
  const placed = Object.fromEntries(
    ["node1", "node2", "former"].map((name, at) => [name, { machine: `m${at}`, cvm: name }]),
  );
  const machines = ["m0", "m1", "m2", "m3"].map((name) => makeMachine(name));
  expect(place(machines, 3, { placed })[0]?.machine.name).toBe("m3");
  expect(place(machines.slice(0, 3), 3, { placed })[0]?.machine.name).toBe("m2");
});

const five = ["a", "b", "c", "d", "e"].map((name) => makeMachine(name, { device: `0x${name}` }));
const allowed = ["0xa", "0xb", "0xc"] as const;

function placeThree(machines: readonly Machine[], change: Parameters<typeof place>[2]): string {
  return place(machines, 3, change)
    .map(({ machine }) => machine.name)
    .join("");
}

test("under a delay, a replacement takes an allowed machine, unless that is dead or must not be shared", () => {
  const request = {
    placed: {
      node1: { machine: "a", cvm: "1" },
      node2: { machine: "b", cvm: "2" },
      former: { machine: "c", cvm: "3" },
    },
    delayedOwner: { allowed, requested: allowed, otherMachines: "avoided" },
  } as const;
  const dead = { ...request, deadMachines: ["c"] };
  expect(placeThree(five, request)).toBe("c");
  expect(placeThree(five, dead)).toBe("d");
  expect(placeThree(five, { ...dead, shareMachines: true })).toBe("a");
  expect(placeThree(five, { ...dead, chosenDevices: ["0xc"] })).toBe("c");
  expect(() => placeThree(five.slice(0, 3), dead)).toThrow("c seems to be dead; --device 0xc");
});

test("a planned recovery moves only the member whose machine is full, and only to a scheduled machine", () => {
  const placed = Object.fromEntries(
    ["a", "b", "c"].map((machine, at) => [`node${at + 1}`, { machine, cvm: null }]),
  );
  const machines = five.map((machine) => ({ ...machine, hasRoom: machine.name !== "a" }));
  const delayedOwner = { allowed, requested: allowed, otherMachines: "refused" } as const;
  expect(
    placeThree(machines, { placed, delayedOwner: { ...delayedOwner, requested: ["0xe"] } }),
  ).toBe("ebc");
  expect(() => placeThree(machines, { placed, delayedOwner })).toThrow(
    "or --share-machines. d would cost a second delay",
  );
  expect(placeThree(machines, { placed, delayedOwner, shareMachines: true })).toBe("bbc");
});

test("a machine gets no more members than it has free places", () => {
  const small = makeMachine("a", { freePlaces: 1 });
  expect(placeThree([small, makeMachine("b")], { shareMachines: true })).toBe("abb");
  expect(() => placeThree([small], { shareMachines: true })).toThrow("no machine has room");
});

test("--share-machines puts all members on one machine", () => {
  expect(place([makeMachine("m0")], 3, { shareMachines: true })).toHaveLength(3);
});

test.each([
  // Each letter is a member's machine.
  { present: "aba", former: "", isAccepted: true },
  { present: "abca", former: "", isAccepted: true },
  { present: "aaa", former: "aba", isAccepted: true },
  { present: "a", former: "a", isAccepted: false },
  { present: "abcab", former: "", isAccepted: false },
  { present: "abca", former: "b", isAccepted: false },
])(
  "members on $present, after others on $former, imply --share-machines: $isAccepted",
  ({ present, former, isAccepted }) => {
    const placed = [...present, ...former].map((machine, at) => [at, { machine, cvm: `${at}` }]);
    const members = Object.fromEntries([...present].map((_, at) => [at, null]));
    const hosting: Hosting = {
      provider: "vmm",
      members: Object.fromEntries(placed),
      kmsRoot: "0xa1",
      hasServed: true,
    };
    expect(hasAcceptedSharing({ members, hosting })).toBe(isAccepted);
    expect(hasAcceptedSharing({ members, hosting: { ...hosting, sharesMachines: true } })).toBe(
      true,
    );
  },
);

test("an image with a known name and another hash is used only if the operator names that hash", () => {
  const machines = [
    makeMachine("m0", { images: [{ name: known.name, hash: otherHash, version: null }] }),
  ];
  expect(() => place(machines, 1)).toThrow("no machine offers the production image");
  expect(place(machines, 1, { osImages: [otherHash] })[0]?.image.hash).toBe(otherHash);
});

test("on a host that reports no hashes, a known image is found by its name, and another one is the newest", () => {
  const images = ["dstack-0.6.10", known.name, "dstack-nvidia-0.7.0"].map((name) => ({
    name,
    hash: null,
    version: null,
  }));
  const machines = [makeMachine("m0", { images })];
  expect(place(machines, 1)[0]?.image).toEqual(known);
  expect(place(machines, 1, { osImages: [otherHash] })[0]?.image).toEqual({
    name: "dstack-0.6.10",
    hash: otherHash,
  });
});

test("a member claims an unrecorded CVM on its machine, but never that of a former member", () => {
  const cvms = [
    ["old", "m0"],
    ["new", "m0"],
  ].map(([id, machine]) => ({ id, machine }) as Cvm);
  const placed = {
    former: { machine: "m0", cvm: null },
    node2: { machine: "m0", cvm: null },
    node3: { machine: "m0", cvm: null },
    node1: { machine: "m0", cvm: "old" },
  };
  const claimed = claimCvms(placed, cvms, ["node2", "node3"]);
  expect(Object.values(claimed).map(({ cvm }) => cvm)).toEqual([null, "new", null, "old"]);
});

test("a member claims the CVM with its name, whatever the provider calls its machine", () => {
  const cvms = [
    { id: "foreign", name: "cluster-12345678-node2", machine: "m0" } as Cvm,
    { id: "new", name: "cluster-12345678-node1", machine: "other" } as Cvm,
  ];
  const claimed = claimCvms({ node1: { machine: "m0", cvm: null } }, cvms, ["node1"]);
  expect(claimed).toEqual({ node1: { machine: "other", cvm: "new" } });
});

test.each([
  { states: ["unreachable", "stopped"], booting: [], isDead: true },
  { states: ["unreachable", "running"], booting: [], isDead: false },
  { states: ["stopped"], booting: [], isDead: false },
  { states: ["unreachable"], booting: ["cvm0"], isDead: false },
] as const)(
  "a machine with the CVMs $states, of which $booting boot for the first time, is dead: $isDead",
  ({ states, booting, isDead }) => {
    const cvms = states.map((state, at) => ({ id: `cvm${at}`, machine: "m1", state }) as Cvm);
    expect(findDeadMachines(cvms, booting)).toEqual(isDead ? ["m1"] : []);
  },
);
