/** What members show of a cluster's governance, given events as its contracts write them. */
import * as AbiEvent from "ox/AbiEvent";
import * as AbiParameters from "ox/AbiParameters";
import * as Hash from "ox/Hash";
import * as Hex from "ox/Hex";
import { describe, expect, test } from "vitest";
import { service, table, value, z } from "../../../../node/src/framework/service.ts";
import { governance } from "../../../../node/src/optional/governance/index.ts";
import { timelockEvents } from "../../../../node/src/optional/governance/proposals.ts";
import { createLogDecoder, eventsByTopic } from "../../../../node/src/services/events/abi.ts";
import { wakeHandlers } from "../../../../node/src/services/events/handlers.ts";
import { newestFirst, onChain } from "../../../../node/src/services/events/tables.ts";
import { suspectAfterKey } from "../../../../node/src/stateMachine/suspicionTimeout.ts";
import { inMemory } from "../../../../node/src/testing/inMemory.ts";
import {
  clusterGovernorAbi,
  clusterParamsAbi,
  clusterStakingAbi,
  clusterTokenAbi,
} from "../../../../scripts/optional/contracts/governance.abi.ts";
import { jobBookAbi } from "../../../../scripts/optional/contracts/jobBook.abi.ts";

const abis = {
  clustertoken: clusterTokenAbi,
  staking: clusterStakingAbi,
  governor: clusterGovernorAbi,
  clusterparams: clusterParamsAbi,
  jobbook: jobBookAbi,
  timelock: timelockEvents.map((event) => AbiEvent.from(event)),
};
type Source = keyof typeof abis;

const [alice, bob] = [`0x${"a1".repeat(20)}`, `0x${"b0".repeat(20)}`];
const zeroAddress = `0x${"00".repeat(20)}`;
const ether = 10n ** 18n;
const eventPosition = {
  block: 1,
  blockHash: "0x00",
  transaction: "0x00",
  logIndex: 0,
  contract: "0x00",
};

/** Writes the tables of the service `events`, as if members had reported the events. */
const chain = service("chain", {
  ...onChain,
  suspectAfterMs: value(z.int(), { key: suspectAfterKey }),
  balances: table(z.string(), { key: "dstack-cluster/governance/balances" }),
})
  .query("GET /suspect-after", ({ suspectAfterMs }) => suspectAfterMs.get())
  .query("GET /holders", ({ balances }) => [...balances.entries()].map(([account]) => account))
  .command("POST /events/:source", { body: z.object({ name: z.string(), args: z.any() }) }, (c) => {
    const { source } = c.params;
    const total = (c.chainCursors.get(source)?.total ?? 0) + 1;
    const event = { source, nth: total, ...eventPosition, ...c.body, state: "confirmed" as const };
    c.chainEvents.set(newestFirst(source, total), event);
    c.chainCursors.set(source, { block: 1, hash: "0x00", timestamp: 1, version: 1, total });
    wakeHandlers(c);
  })
  .command("DELETE /cursors/:source", (c) => {
    c.chainCursors.delete(c.params.source);
  })
  .command("POST /time", { body: z.object({ timestamp: z.int() }) }, (c) => {
    c.chainTime.set({ block: 1, hash: "0x00", timestamp: c.body.timestamp });
  })
  .command("POST /reorganization/:source", { body: z.object({ count: z.int() }) }, (c) => {
    const { source } = c.params;
    const taken = [...c.chainEvents.entries(`${source}/`)].slice(0, c.body.count);
    for (const [id, event] of taken) c.chainEvents.set(id, { ...event, state: "reverted" });
    const handler = `governance/${source}`;
    const handling = c.chainHandlers.get(handler) ?? c.refuse(404, "handler.none");
    c.chainHandlers.set(handler, { ...handling, undo: taken.map(([, { nth }]) => nth) });
    wakeHandlers(c);
  });

function createGoverned() {
  const cluster = inMemory([governance, chain]);
  function write(source: Source, name: string, ...args: readonly unknown[]): void {
    const event = AbiEvent.fromAbi(abis[source] as readonly unknown[], name) as AbiEvent.AbiEvent;
    const inputs = event.inputs.map((input, at) => ({ input, value: args[at] }));
    const encoded = (isIndexed: boolean) => {
      const matching = inputs.filter(({ input }) => (input.indexed ?? false) === isIndexed);
      return matching.map(({ input, value }) => AbiParameters.encode([input], [value] as never));
    };
    const rest = inputs.filter(({ input }) => input.indexed !== true);
    const data = AbiParameters.encode(
      rest.map(({ input }) => input),
      rest.map(({ value }) => value) as never,
    );
    const topics = [AbiEvent.getSelector(event), ...encoded(true)];
    const body = createLogDecoder(eventsByTopic(abis[source]))({ topics, data });
    expect(body.args).not.toBeNull();
    cluster.call("POST /events/:source", { params: { source }, body });
  }
  return {
    /** Writes an event as a contract does, and has the service handle it. */
    async tell(...event: Parameters<typeof write>): Promise<void> {
      write(...event);
      await cluster.advance(0);
    },
    write,
    async takeBack(source: Source, count: number): Promise<void> {
      cluster.call("POST /reorganization/:source", { params: { source }, body: { count } });
      await cluster.advance(0);
    },
    leave(source: Source): void {
      cluster.call("DELETE /cursors/:source", { params: { source } });
    },
    passOnChain(timestamp: number): void {
      cluster.call("POST /time", { body: { timestamp } });
    },
    now: () => BigInt(Math.floor(cluster.now() / 1_000)),
    advance: (ms: number) => cluster.advance(ms),
    all: () => cluster.call("GET /api/v1/governance").body,
    holders: () => cluster.call("GET /holders").body,
    suspectAfterMs: () => cluster.call("GET /suspect-after").body,
    account: (address: string) =>
      cluster.call("GET /api/v1/governance/accounts/:address", { params: { address } }),
    proposals: () => cluster.call("GET /api/v1/governance/proposals").body,
    proposal: (id: string) =>
      cluster.call("GET /api/v1/governance/proposals/:id", { params: { id } }),
  };
}
type Governed = ReturnType<typeof createGoverned>;

describe("stakes", () => {
  test("stakes earn the rewards that were paid in while they were staked, whenever the rewards are claimed", async () => {
    const governed = createGoverned();
    await governed.tell("clustertoken", "Transfer", zeroAddress, alice, 1_000n * ether);
    await governed.tell("clustertoken", "Transfer", alice, bob, 300n * ether);
    await governed.tell("staking", "Staked", alice, 100n * ether);
    await governed.tell("staking", "DelegateVotesChanged", alice, 0n, 100n * ether);
    await governed.tell("staking", "RewardsPaidIn", bob, 5n * ether);
    await governed.tell("staking", "Staked", bob, 300n * ether);
    await governed.tell("staking", "RewardsPaidIn", bob, 4n * ether);
    await governed.tell("staking", "Unstaked", alice, 40n * ether, 0n);
    await governed.tell("staking", "RewardClaimed", alice, 2n * ether);
    await governed.tell("staking", "Slashed", alice, 10n * ether, 15n * ether);
    await governed.tell("staking", "Withdrawn", alice, 25n * ether);

    expect(governed.account(alice).body).toEqual({
      address: alice,
      balance: `${700n * ether}`,
      votes: `${100n * ether}`,
      staked: `${50n * ether}`,
      cooling: "0",
      claimed: `${2n * ether}`,
      claimable: `${4n * ether}`,
    });
    expect(governed.account(bob.toUpperCase().replace("0X", "0x")).body).toMatchObject({
      balance: `${300n * ether}`,
      staked: `${300n * ether}`,
      claimable: `${3n * ether}`,
    });
    expect(governed.all()).toEqual({
      supply: `${1_000n * ether}`,
      stakes: {
        staked: `${350n * ether}`,
        cooling: "0",
        slashed: `${25n * ether}`,
        paidIn: `${9n * ether}`,
        claimed: `${2n * ether}`,
        earnedPerToken: `${ether / 20n + ether / 100n}`,
        earnedPerTokenIn30Days: `${ether / 20n + ether / 100n}`,
      },
      parameters: null,
    });
    await governed.advance(30 * 86_400_000);
    await governed.tell("staking", "RewardsPaidIn", bob, 7n * ether);
    expect(governed.all()).toMatchObject({ stakes: { earnedPerTokenIn30Days: `${ether / 50n}` } });
  });

  test("stakes earn rewards in proportion to their size over the contract's reward period", async () => {
    const governed = createGoverned();
    const since = governed.now();
    const day = 86_400n;
    const part = 10n ** 36n;
    const share = (earnedPerUnit: bigint, perDay: bigint, days: bigint) => {
      const perSecond = (perDay * part) / day;
      const args = [earnedPerUnit * part, perSecond + 1n, since + days * day, (10n - days) * day];
      return governed.tell("staking", "SharingChanged", ...args);
    };
    await governed.tell("staking", "Staked", alice, 10n);
    await share(0n, ether, 0n);
    await governed.tell("staking", "RewardsPaidIn", bob, 10n * ether);
    expect(governed.account(alice).body).toMatchObject({ claimable: "0" });
    await governed.advance(4 * 86_400_000);
    expect(governed.account(alice).body).toMatchObject({ claimable: `${4n * ether}` });

    await share((4n * ether) / 10n, ether, 4n);
    await governed.tell("staking", "Staked", bob, 20n);
    const observed = [governed.all(), governed.account(alice).body, governed.account(bob).body];
    await share(ether / 5n, ether, 10n);
    await governed.tell("staking", "Staked", bob, 1n);
    await share(0n, 7n * ether, 9n);
    await governed.takeBack("staking", 3);
    expect([governed.all(), governed.account(alice).body, governed.account(bob).body]).toEqual(
      observed,
    );

    await governed.advance(7 * 86_400_000);
    expect(governed.account(alice).body).toMatchObject({ claimable: `${6n * ether}` });
    expect(governed.account(bob).body).toMatchObject({ claimable: `${4n * ether}` });
    expect(governed.all()).toMatchObject({ stakes: { paidIn: `${10n * ether}` } });
  });

  test("stakes are restored when the chain reverts all events", async () => {
    const governed = createGoverned();
    await governed.tell("staking", "Staked", alice, 7n);
    await governed.tell("staking", "RewardsPaidIn", bob, 5n * ether);
    const before = [governed.all(), governed.account(alice).body, governed.account(bob).body];
    const later: readonly (readonly [string, ...unknown[]])[] = [
      ["Staked", bob, 3n],
      ["DelegateVotesChanged", bob, 0n, 3n],
      ["RewardsPaidIn", bob, ether],
      ["Unstaked", alice, 5n, 0n],
      ["RewardsPaidIn", bob, ether],
      ["Slashed", alice, 1n, 2n],
      ["Withdrawn", alice, 3n],
      ["RewardClaimed", alice, ether],
    ];
    for (const [name, ...args] of later) await governed.tell("staking", name, ...args);
    await governed.takeBack("staking", later.length);
    expect([governed.all(), governed.account(alice).body, governed.account(bob).body]).toEqual(
      before,
    );
  });

  test("querying stakes requires a valid address", () => {
    expect(createGoverned().account("alice")).toMatchObject({ status: 400 });
  });
});

const id = `${2n ** 255n}`;

async function propose(governed: Governed): Promise<void> {
  const start = governed.now() + 10n;
  const call = [[bob], [0n], [""], ["0x1234"]];
  const rest = [start, start + 100n, "the next release"];
  await governed.tell("governor", "ProposalCreated", BigInt(id), alice, ...call, ...rest);
}

describe("a proposal", () => {
  test("a proposal is shown with its votes through all its phases", async () => {
    const governed = createGoverned();
    await propose(governed);
    expect(governed.proposals()).toMatchObject([
      {
        id,
        proposer: alice,
        description: "the next release",
        phase: "pending",
        calls: [{ to: bob, value: "0", data: "0x1234" }],
      },
    ]);
    await governed.advance(50_000);
    await governed.tell("governor", "VoteCast", alice, BigInt(id), 1, 70n, "");
    await governed.tell("governor", "VoteCast", bob, BigInt(id), 0, 30n, "too soon");
    expect(governed.proposal(id).body).toMatchObject({
      phase: "active",
      votes: { against: "30", for: "70", abstain: "0" },
      voters: [
        { voter: alice, side: "for", weight: "70", reason: "" },
        { voter: bob, side: "against", weight: "30", reason: "too soon" },
      ],
    });
    await governed.advance(100_000);
    expect(governed.proposal(id).body).toMatchObject({ phase: "succeeded" });
    for (const spelling of [`0x${BigInt(id).toString(16)}`, `0${id}`])
      expect(governed.proposal(spelling).body).toEqual(governed.proposal(id).body);
    await governed.tell("governor", "ProposalQueued", BigInt(id), 5n);
    expect(governed.proposal(id).body).toMatchObject({ phase: "queued", readyAt: 5 });
    await governed.tell("governor", "ProposalExecuted", BigInt(id));
    expect(governed.proposal(id).body).toMatchObject({ phase: "executed" });

    await governed.takeBack("governor", 3);
    expect(governed.proposal(id).body).toMatchObject({
      phase: "succeeded",
      votes: { against: "0", for: "70", abstain: "0" },
      voters: [{ voter: alice }],
    });
    await governed.tell("governor", "ProposalCanceled", BigInt(id));
    expect(governed.proposal(id).body).toMatchObject({ phase: "canceled" });
    await governed.takeBack("governor", 3);
    expect(governed.proposals()).toMatchObject([{ phase: "succeeded" }]);
  });

  test("a proposal stays active while its voting period is extended", async () => {
    const governed = createGoverned();
    await propose(governed);
    const endsAt = Number(governed.now()) + 110;
    await governed.tell("governor", "ProposalExtended", BigInt(id), BigInt(endsAt + 50));
    await governed.advance(130_000);
    expect(governed.proposals()).toMatchObject([{ phase: "active", endsAt: endsAt + 50 }]);
    await governed.takeBack("governor", 1);
    expect(governed.proposals()).toMatchObject([{ phase: "defeated", endsAt }]);
  });

  test("a proposal expires after its vote if the contract sets an expiry", async () => {
    const governed = createGoverned();
    const phase = () => governed.proposal(id).body.phase;
    await propose(governed);
    await governed.tell("governor", "VoteCast", alice, BigInt(id), 1, 70n, "");
    await governed.advance(1_000_000);
    // Contracts of an earlier release set no expiry.
    expect(phase()).toBe("succeeded");
    await governed.tell("governor", "ExpirySet", 500n);
    expect(phase()).toBe("expired");
    await governed.tell("governor", "ProposalQueued", BigInt(id), 5n);
    expect(phase()).toBe("expired");
    await governed.tell("governor", "ProposalExecuted", BigInt(id));
    expect(phase()).toBe("executed");
    await governed.takeBack("governor", 3);
    expect(phase()).toBe("succeeded");
  });

  test("an open proposal is listed before newer finished proposals", async () => {
    const governed = createGoverned();
    const start = governed.now() - 10n;
    const call = [[bob], [0n], [""], ["0x1234"]];
    await governed.tell(
      "governor",
      "ProposalCreated",
      1n,
      alice,
      ...call,
      start,
      start + 999n,
      "open",
    );
    for (const newer of [2n, 3n]) {
      const times = [start + newer, start + newer];
      await governed.tell("governor", "ProposalCreated", newer, alice, ...call, ...times, "over");
    }
    expect(governed.proposals()).toMatchObject([{ id: "1" }, { id: "3" }, { id: "2" }]);
  });

  test("a proposal that does not exist returns 404, and votes on it do not block later events", async () => {
    const governed = createGoverned();
    await governed.tell("governor", "VoteCast", alice, 1n, 1, 70n, "");
    expect(governed.proposal("1")).toMatchObject({ status: 404 });
    await propose(governed);
    expect(governed.proposals()).toHaveLength(1);
  });
});

describe("a vote", () => {
  test("a proposal passes with more votes for than against, once the quorum is reached", async () => {
    const governed = createGoverned();
    await governed.tell("governor", "QuorumNumeratorUpdated", 0n, 10n);
    await governed.tell("clustertoken", "Transfer", zeroAddress, alice, 1_005n);
    await propose(governed);
    const observed = () => governed.proposal(id).body;
    await governed.advance(50_000);
    await governed.tell("governor", "VoteCast", alice, BigInt(id), 1, 99n, "");
    await governed.tell("governor", "VoteCast", bob, BigInt(id), 0, 98n, "");
    await governed.advance(100_000);
    expect(observed()).toMatchObject({ phase: "defeated", quorum: "100" });
    await governed.tell("governor", "VoteCast", bob, BigInt(id), 2, 1n, "");
    expect(observed()).toMatchObject({ phase: "succeeded", quorum: "100" });
    await governed.tell("governor", "VoteCast", bob, BigInt(id), 0, 1n, "");
    expect(observed()).toMatchObject({ phase: "defeated" });
  });

  test("a vote keeps the quorum that applied when it started", async () => {
    const governed = createGoverned();
    await governed.tell("governor", "QuorumNumeratorUpdated", 0n, 10n);
    await governed.tell("clustertoken", "Transfer", zeroAddress, alice, 1_000n);
    await propose(governed);
    const quorum = () => governed.proposal(id).body.quorum;
    await governed.tell("clustertoken", "Transfer", alice, zeroAddress, 200n);
    expect(quorum()).toBe("80");
    await governed.advance(50_000);
    await governed.tell("clustertoken", "Transfer", alice, zeroAddress, 100n);
    await governed.tell("governor", "QuorumNumeratorUpdated", 10n, 50n);
    expect(quorum()).toBe("80");
    await governed.takeBack("governor", 1);
    await governed.tell("governor", "ProposalCreated", 7n, alice, ...proposalWith("late").told());
    expect(governed.proposal("7").body).toMatchObject({ quorum: "70" });
  });

  test("a vote's phase uses the chain's time if the chain is ahead of the cluster", async () => {
    const governed = createGoverned();
    await propose(governed);
    governed.passOnChain(Number(governed.now()) + 50);
    expect(governed.proposals()).toMatchObject([{ phase: "active" }]);
  });

  test("proposals and their votes disappear when their contract is no longer followed", async () => {
    const governed = createGoverned();
    await propose(governed);
    await governed.tell("clustertoken", "Transfer", zeroAddress, alice, 5n);
    await governed.tell("staking", "Staked", alice, 5n);
    for (const source of ["governor", "clustertoken", "staking"] as const) governed.leave(source);
    expect(governed.all()).toEqual({ supply: null, stakes: null, parameters: null });
    expect(governed.proposals()).toEqual([]);
    expect(governed.proposal(id).status).toBe(404);
    expect(governed.account(alice).body).toMatchObject({ balance: "0", staked: "0" });
  });
});

test("governance data is null for contracts that are not followed", () => {
  expect(createGoverned().all()).toEqual({ supply: null, stakes: null, parameters: null });
});

/** A proposal's id as the governor computes it, and its operation as the timelock does. */
function proposalWith(description: string, data = "0x1234") {
  const calls = [[bob], [0n], [data]] as const;
  const hash = Hash.keccak256(Hex.fromString(description));
  const hashCalls = (types: string, ...values: readonly unknown[]) =>
    Hash.keccak256(AbiParameters.encode(AbiParameters.from(types), [...calls, ...values] as never));
  const governed = "address[], uint256[], bytes[], bytes32";
  const nothing = `0x${"00".repeat(32)}`;
  return {
    id: BigInt(hashCalls(governed, hash)),
    descriptionHash: hash,
    // The governor here is at the zero address, which leaves the salt unchanged.
    operation: hashCalls(`${governed}, bytes32`, nothing, hash),
    told: (start = 1n, end = 2n) => [calls[0], calls[1], [""], calls[2], start, end, description],
  };
}

test("a proposal's description is shown without its proposer suffix", async () => {
  const governed = createGoverned();
  const { id: whole, descriptionHash, told } = proposalWith(`pay bob#proposer=${alice}`);
  await governed.tell("governor", "ProposalCreated", whole, alice, ...told());
  expect(governed.proposals()).toMatchObject([{ description: "pay bob", isCut: false }]);
  expect(governed.proposal(`${whole}`).body).toMatchObject({
    description: "pay bob",
    descriptionHash,
  });
});

test("a proposal executed directly at the timelock is shown as executed, in either order of events", async () => {
  const governed = createGoverned();
  const phases = () => governed.proposals().map(({ phase }: { phase: string }) => phase);
  const [one, other] = [proposalWith("one"), proposalWith("other")];
  const execute = ({ operation }: typeof one) =>
    governed.tell("timelock", "CallExecuted", operation, 0n, bob, 0n, "0x1234");
  await execute(one);
  for (const { id: each, told } of [one, other]) {
    await governed.tell("governor", "ProposalCreated", each, alice, ...told());
    await governed.tell("governor", "ProposalQueued", each, 5n);
  }
  expect(phases()).toEqual(["queued", "executed"]);
  await execute(other);
  expect(phases()).toEqual(["executed", "executed"]);
  await governed.takeBack("timelock", 1);
  expect(phases()).toEqual(["queued", "executed"]);
  await governed.tell("timelock", "Cancelled", other.operation);
  expect(phases()).toEqual(["canceled", "executed"]);
});

describe("long proposals and votes", () => {
  test("long proposals and votes are truncated, but keep the hash that is needed to execute the proposal", async () => {
    const governed = createGoverned();
    const description = `More\n${"\0".repeat(100_000)}`;
    const { id: whole, descriptionHash, told } = proposalWith(description);
    await governed.tell("governor", "ProposalCreated", whole, alice, ...told());
    await governed.tell("governor", "ProposalCreated", 5n, alice, ...told());
    await governed.tell("governor", "VoteCast", bob, 5n, 0, 1n, description);

    const kept = { description: description.slice(0, 4_000), isCut: true };
    expect(governed.proposal(`${whole}`).body).toMatchObject({ ...kept, descriptionHash });
    expect(governed.proposal("5").body).toMatchObject({
      ...kept,
      descriptionHash: null,
      voters: [{ voter: bob, reason: description.slice(0, 1_000) }],
    });
  });

  test("long proposals are truncated in the list, and the proposal's own route returns its whole calls", async () => {
    const governed = createGoverned();
    const data = `0x${"12".repeat(100_000)}`;
    const { id: whole, told } = proposalWith("large", data);
    await governed.tell("governor", "ProposalCreated", whole, alice, ...told());
    const call = { to: bob, value: "0" };
    expect(governed.proposals()).toMatchObject([
      { isCut: true, calls: [{ ...call, data: data.slice(0, 2_000) }] },
    ]);
    expect(governed.proposal(`${whole}`).body).toMatchObject({
      isCut: false,
      calls: [{ ...call, data }],
    });
  });
});

describe("limits on proposals and votes", () => {
  test("the last hundred proposals are kept, and a flood of proposals cannot hide an open one", async () => {
    const governed = createGoverned();
    const start = governed.now() - 1_000n;
    const ids = (): readonly string[] => governed.proposals().map((one: { id: string }) => one.id);
    const create = (nth: number, by: string, end: bigint) => {
      const { told } = proposalWith("flood");
      governed.write(
        "governor",
        "ProposalCreated",
        BigInt(nth),
        by,
        ...told(start + BigInt(nth), end),
      );
    };
    create(1, alice, 0n);
    create(2, alice, start + 9_999n);
    for (let nth = 3; nth <= 101; nth += 1) create(nth, bob, start + 9_999n);
    await governed.advance(0);
    expect(ids()).toHaveLength(100);
    expect(ids()).not.toContain("1");
    create(102, bob, start + 9_999n);
    create(103, alice, start + 9_999n);
    await governed.advance(0);
    expect(ids()).toHaveLength(100);
    expect(ids()).toContain("103");
    expect(governed.proposal("102").body).toMatchObject({
      isCut: true,
      calls: [],
      description: "flood",
    });
    await governed.advance(1_100_000);
    await governed.tell("governor", "VoteCast", alice, 102n, 1, 5n, "");
    expect(ids()[0]).toBe("102");
  });

  // One stake of 1,000 tokens is enough. It is delegated to one new account after another, and each makes one
  // proposal.
  test("moving one stake through many accounts to create proposals cannot evict the proposals of an account with more votes", async () => {
    const governed = createGoverned();
    const start = governed.now();
    const create = (nth: number, by: string) => {
      const { told } = proposalWith(`number ${nth}`);
      const times = told(start + BigInt(nth), start + 9_999n);
      governed.write("governor", "ProposalCreated", BigInt(nth), by, ...times);
    };
    const toAddress = (nth: number) => `0x${String(nth).padStart(40, "0")}`;
    await governed.tell("staking", "DelegateVotesChanged", alice, 0n, 2_000n);
    await governed.tell("staking", "DelegateVotesChanged", toAddress(100), 0n, 1_000n);
    for (let nth = 1; nth <= 100; nth += 1) create(nth, toAddress(nth));
    create(101, alice);
    await governed.advance(0);
    const calls = [{ to: bob, data: "0x1234" }];
    expect(governed.proposal("101").body).toMatchObject({ calls });
    expect(governed.proposal("100").body).toMatchObject({ calls });
    expect(governed.proposal("99").body).toMatchObject({ calls: [] });
  });

  test("all votes are counted, and the voters with the most weight are listed", async () => {
    const governed = createGoverned();
    await propose(governed);
    const voter = (nth: number) => `0x${String(nth).padStart(40, "0")}`;
    for (let nth = 1; nth <= 502; nth += 1) {
      governed.write("governor", "VoteCast", voter(nth), BigInt(id), 1, BigInt(503 - nth), "");
    }
    await governed.advance(0);
    const { votes, voters } = governed.proposal(id).body;
    expect(votes).toMatchObject({ for: `${(502 * 503) / 2}`, voters: 502 });
    expect(voters).toHaveLength(500);
    expect([voters[0], voters[499]]).toMatchObject([{ voter: voter(1) }, { voter: voter(500) }]);
  });

  test("votes without weight are not stored", async () => {
    const governed = createGoverned();
    await propose(governed);
    await governed.tell("governor", "VoteCast", bob, BigInt(id), 0, 0n, "for nothing");
    await governed.tell("governor", "VoteCast", alice, BigInt(id), 1, 1n, "");
    await governed.takeBack("governor", 1);
    await governed.tell("governor", "VoteCast", alice, BigInt(id), 0, 2n, "");
    expect(governed.proposal(id).body).toMatchObject({
      votes: { against: "2", for: "0", abstain: "0" },
      voters: [{ voter: alice }],
    });
  });
});

test("SUSPECT_AFTER_MS follows governance, clamped to its bounds", async () => {
  const governed = createGoverned();
  await governed.tell("clusterparams", "ParameterSet", 1n, "FEE", 5n);
  expect(governed.suspectAfterMs()).toBeNull();
  await governed.tell("clusterparams", "ParameterSet", 2n, "SUSPECT_AFTER_MS", 3_000n);
  expect(governed.suspectAfterMs()).toBe(3_000);
  await governed.tell("clusterparams", "ParameterSet", 3n, "SUSPECT_AFTER_MS", 1n);
  expect(governed.suspectAfterMs()).toBe(1_000);
  await governed.tell("clusterparams", "ParameterSet", 4n, "SUSPECT_AFTER_MS", 600_000n);
  expect(governed.suspectAfterMs()).toBe(60_000);
  await governed.takeBack("clusterparams", 2);
  expect(governed.suspectAfterMs()).toBe(3_000);
  await governed.takeBack("clusterparams", 3);
  expect(governed.suspectAfterMs()).toBeNull();
});

test("a parameter has its newest value, and its previous one after a revert", async () => {
  const governed = createGoverned();
  await governed.tell("clusterparams", "ParameterSet", 1n, "FEE", 5n);
  await governed.tell("clusterparams", "ParameterSet", 2n, "OTHER", 6n);
  await governed.tell("clusterparams", "ParameterSet", 10n, "FEE", 7n);
  expect(governed.all()).toMatchObject({ parameters: { FEE: 7, OTHER: 6 } });
  await governed.takeBack("clusterparams", 1);
  expect(governed.all()).toMatchObject({ parameters: { FEE: 5, OTHER: 6 } });
});

test("the job fee is shown with the parameters, once the job book contract is followed", async () => {
  const governed = createGoverned();
  await governed.tell("clusterparams", "ParameterSet", 1n, "OTHER", 6n);
  expect(governed.all().parameters).toEqual({ OTHER: 6 });
  await governed.tell("jobbook", "Claimed", zeroAddress, alice, 1n);
  expect(governed.all().parameters).toEqual({ OTHER: 6, JOB_FEE_BASIS_POINTS: 0 });
  await governed.tell("jobbook", "FeeSet", 100, alice);
  await governed.tell("jobbook", "FeeSet", 250, alice);
  expect(governed.all()).toMatchObject({ parameters: { JOB_FEE_BASIS_POINTS: 250 } });
  await governed.takeBack("jobbook", 1);
  expect(governed.all()).toMatchObject({ parameters: { JOB_FEE_BASIS_POINTS: 100 } });
});

test("an oversized parameter value does not block later events", async () => {
  const governed = createGoverned();
  await governed.tell("clusterparams", "ParameterSet", 1n, "FEE", 2n ** 64n - 1n);
  await governed.tell("clusterparams", "ParameterSet", 2n, "SUSPECT_AFTER_MS", 2n ** 53n);
  await governed.tell("clusterparams", "ParameterSet", 3n, "OTHER", 6n);
  expect(governed.all().parameters).toEqual({
    FEE: Number.MAX_SAFE_INTEGER,
    SUSPECT_AFTER_MS: Number.MAX_SAFE_INTEGER,
    OTHER: 6,
  });
  expect(governed.suspectAfterMs()).toBe(60_000);
});

test("an event that cannot be applied is skipped", async () => {
  const governed = createGoverned();
  // Nothing is staked, so there is nobody to share the rewards.
  await governed.tell("staking", "RewardsPaidIn", bob, ether);
  await governed.tell("staking", "Staked", alice, 7n);
  expect(governed.all()).toMatchObject({ stakes: { staked: "7", paidIn: "0" } });
});

test("a transfer of 0 creates no account", async () => {
  const governed = createGoverned();
  await governed.tell("clustertoken", "Transfer", zeroAddress, alice, 5n);
  await governed.tell("clustertoken", "Transfer", alice, bob, 0n);
  await governed.tell("clustertoken", "Transfer", alice, bob, 5n);
  expect(governed.holders()).toEqual([zeroAddress, bob]);
});
