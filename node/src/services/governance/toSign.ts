/**
 * Prepares the transactions with which a wallet stakes, votes and proposes. No member acts for another account: the response lists the transactions in their order, in the format of `eth_sendTransaction`. These queries change nothing, and
 * leave no log entry.
 */
import * as AbiFunction from "ox/AbiFunction";
import { type Chain, type QueryContext, type Service, z } from "../../framework/service.ts";
import type { ChainEvent } from "../events/handlers.ts";
import { address } from "../signed.ts";
import { ballotToSign } from "./ballot.ts";
import { type Phase, type PhaseContext, withPhase } from "./phases.ts";
import { proposerMark } from "./proposals.ts";
import { type governanceTables, type Proposal, sides } from "./tables.ts";

type Hex = `0x${string}`;

const approve = AbiFunction.from("function approve(address spender, uint256 value)");
const stake = AbiFunction.from("function stake(uint256 amount)");
const unstake = AbiFunction.from("function unstake(uint256 amount)");
const withdraw = AbiFunction.from("function withdraw()");
const claim = AbiFunction.from("function claim(address account)");
const vote = AbiFunction.from(
  "function castVoteWithReason(uint256 proposalId, uint8 support, string reason)",
);
const propose = AbiFunction.from(
  "function propose(address[] targets, uint256[] values, bytes[] calldatas, string description)",
);

const proposal = "address[] targets, uint256[] values, bytes[] calldatas, bytes32 descriptionHash";
const steps = {
  queue: AbiFunction.from(`function queue(${proposal})`),
  execute: AbiFunction.from(`function execute(${proposal}) payable`),
};

/** The largest number of 256 bits. Proposals' ids are hashes, and many have as many digits. */
const largest = String(2n ** 256n - 1n);
export const uint256 = z
  .string()
  .regex(/^\d{1,78}$/, "expected a whole number, as text")
  .refine((text) => text.padStart(largest.length, "0") <= largest, "expected at most 256 bits");
const amount = z.strictObject({ amount: uint256 });
const emptyBody = z.strictObject({});
const call = z.strictObject({
  to: address,
  value: uint256.default("0"),
  data: z
    .string()
    .regex(/^0x([0-9a-fA-F]{2})*$/, "expected 0x and hex digits")
    .default("0x"),
});

/** Ethereum nodes do not relay longer transactions. */
const callBytesMax = 131_072;
const calls = z
  .array(call)
  .min(1)
  .max(10)
  .refine(
    (all) => all.reduce((sum, { data }) => sum + data.length / 2 - 1, 0) <= callBytesMax,
    `expected at most ${callBytesMax} bytes of data in all`,
  );

const proposalBody = z.strictObject({ proposal: uint256 });

/** Open, because anyone may see what they could sign. */
const open = true;

const unsigned = "{chainId, toSign}: transactions for your own wallet, to";
const late = "409 proposal.phase if it is past that step";

export function withCallsToSign<Calls>(base: Service<typeof governanceTables, Calls>) {
  return withVotes(withStakes(withSteps(base)));
}

function withSteps<Calls>(base: Service<typeof governanceTables, Calls>) {
  return base
    .query(
      "POST /api/v1/governance/queue",
      { open, about: `${unsigned} queue a proposal that succeeded; ${late}`, body: proposalBody },
      (c) => prepareStep(c, "queue"),
    )
    .query(
      "POST /api/v1/governance/execute",
      {
        open,
        about: `${unsigned} execute a proposal after its delay; ${late}`,
        body: proposalBody,
      },
      (c) => prepareStep(c, "execute"),
    );
}

function withStakes<Calls>(base: Service<typeof governanceTables, Calls>) {
  return base
    .query(
      "POST /api/v1/governance/stake",
      { open, about: `${unsigned} stake an amount, in the token's smallest unit`, body: amount },
      (c) => {
        const [value, staking] = [BigInt(c.body.amount), findContractAddress(c, "staking")];
        return toSign(c, [
          [
            findContractAddress(c, "clustertoken"),
            AbiFunction.encodeData(approve, [staking, value]),
          ],
          [staking, AbiFunction.encodeData(stake, [value])],
        ]);
      },
    )
    .query(
      "POST /api/v1/governance/unstake",
      { open, about: `${unsigned} begin a stake's cooldown`, body: amount },
      (c) => {
        const data = AbiFunction.encodeData(unstake, [BigInt(c.body.amount)]);
        return toSign(c, [[findContractAddress(c, "staking"), data]]);
      },
    )
    .query(
      "POST /api/v1/governance/withdraw",
      { open, about: `${unsigned} withdraw a stake after its cooldown`, body: emptyBody },
      (c) => toSign(c, [[findContractAddress(c, "staking"), AbiFunction.encodeData(withdraw)]]),
    )
    .query(
      "POST /api/v1/governance/claim",
      {
        open,
        about: `${unsigned} pay out an account's staking reward`,
        body: z.strictObject({ account: address }),
      },
      (c) => {
        const data = AbiFunction.encodeData(claim, [c.body.account as Hex]);
        return toSign(c, [[findContractAddress(c, "staking"), data]]);
      },
    );
}

function withVotes<Calls>(base: Service<typeof governanceTables, Calls>) {
  return base
    .query(
      "POST /api/v1/governance/vote",
      {
        open,
        about: `${unsigned} vote; ${late}. With voter and nonce (the governor's nonces(voter)) also typedData: once signed, anybody can submit it by castVoteBySig`,
        body: z
          .strictObject({
            proposal: uint256,
            side: z.enum(sides),
            reason: z.string().max(1_000).default(""),
            /** The governor's `nonces(voter)`. */
            voter: address.optional(),
            nonce: uint256.optional(),
          })
          .refine(
            ({ voter, nonce }) => (voter === undefined) === (nonce === undefined),
            "expected both of voter and nonce, or neither",
          )
          .refine(
            ({ voter, reason }) => voter === undefined || reason === "",
            "expected no reason beside voter: a ballot has none",
          ),
      },
      (c) => {
        const { proposal, side, reason, voter, nonce } = c.body;
        const governor = findContractAddress(c, "governor");
        requireAllowedPhase(c, "vote");
        const args = [BigInt(proposal), sides.indexOf(side), reason] as const;
        const response = toSign(c, [[governor, AbiFunction.encodeData(vote, args)]]);
        if (voter === undefined || nonce === undefined) return response;
        const { chainId } = response;
        const typedData = ballotToSign({ chainId, governor }, { proposal, side, voter, nonce });
        return { ...response, typedData };
      },
    )
    .query(
      "POST /api/v1/governance/proposals",
      {
        open,
        about: `${unsigned} propose calls of the cluster's timelock; it names its proposer, so that nobody else can submit it first`,
        body: z.strictObject({
          /** The signer. Only it can propose this; with older governors others could, and then cancel it. */
          proposer: address,
          description: z.string().min(1).max(10_000),
          calls,
        }),
      },
      (c) => {
        const { calls, description, proposer } = c.body;
        const data = AbiFunction.encodeData(propose, [
          calls.map(({ to }) => to as Hex),
          calls.map(({ value }) => BigInt(value)),
          calls.map(({ data }) => data as Hex),
          description + proposerMark(proposer),
        ]);
        return toSign(c, [[findContractAddress(c, "governor"), data]]);
      },
    );
}

type ProposalContext = SignContext &
  PhaseContext &
  Pick<QueryContext<typeof governanceTables, unknown, unknown>, "proposals"> & {
    readonly body: z.output<typeof proposalBody>;
  };
type StepContext = ProposalContext &
  Pick<QueryContext<typeof governanceTables, unknown, unknown>, "proposed">;

/**
 * The phases in which a step can be signed; in the last one it can succeed. The chain's time may be ahead of what
 * members know, and a wallet may sign early.
 */
const allowedPhases = {
  vote: ["pending", "active"],
  queue: ["pending", "active", "succeeded"],
  execute: ["pending", "active", "succeeded", "queued"],
} as const satisfies Record<string, readonly Phase[]>;

/** A transaction that can only fail would still cost its sender. */
function requireAllowedPhase(c: ProposalContext, step: keyof typeof allowedPhases): Proposal {
  const id = c.body.proposal;
  const proposal = c.proposals.get(id);
  if (proposal === undefined) return c.refuse(404, "proposal.unknown", unknownProposal(id));
  const { phase } = withPhase(c, proposal);
  const phases: readonly Phase[] = allowedPhases[step];
  if (phases.includes(phase)) return proposal;
  const detail = `the proposal is ${phase}: expected one that is ${phases.at(-1)}`;
  return c.refuse(409, "proposal.phase", { id, phase, detail });
}

/** The governor stores only a proposal's hash, and needs the whole content again. */
function prepareStep(c: StepContext, step: "queue" | "execute") {
  const governor = findContractAddress(c, "governor");
  const id = c.body.proposal;
  const { descriptionHash } = requireAllowedPhase(c, step);
  const all = c.proposed.get(id);
  if (descriptionHash === null || all === undefined) {
    const detail = "the members know only a part of it: expected the governor to be called by hand";
    return c.refuse(409, "proposal.isCut", { id, detail });
  }
  const args = [
    all.calls.map(({ to }) => to as Hex),
    all.calls.map(({ value }) => BigInt(value)),
    all.calls.map(({ data }) => data as Hex),
    descriptionHash as Hex,
  ] as const;
  return toSign(c, [[governor, AbiFunction.encodeData(steps[step], args)]]);
}

export const unknownProposal = (id: string) => ({
  id,
  detail: `there is no proposal ${id.slice(0, 80)}: GET /api/v1/governance/proposals lists them`,
});

type SignContext = {
  readonly chainEvents: { entries(prefix: string): Iterable<[id: string, event: ChainEvent]> };
  readonly chain: Pick<Chain, "chainId">;
  refuse(status: number, code: string, more: Readonly<Record<string, string>>): never;
};

/** The contract's address, from its stored events. */
function findContractAddress(c: SignContext, source: string): Hex {
  for (const [, { contract }] of c.chainEvents.entries(`${source}/`)) return contract as Hex;
  const detail = `the cluster follows no contract named ${source}: \`npx dstack-cluster governance\` has it follow them`;
  return c.refuse(409, "governance.none", { detail });
}

function toSign({ chain }: SignContext, calls: readonly (readonly [to: Hex, data: Hex])[]) {
  const { chainId } = chain;
  return { chainId, toSign: calls.map(([to, data]) => ({ to, value: "0x0", data })) };
}
