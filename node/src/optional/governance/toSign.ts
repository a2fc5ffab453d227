/**
 * Prepares the transactions with which a wallet stakes, votes and proposes. No member acts for another account: the response lists the transactions in their order, in the format of `eth_sendTransaction`. These queries change nothing, and
 * leave no log entry.
 */
import * as AbiFunction from "ox/AbiFunction";
import { type Chain, type QueryContext, type Service, z } from "../../framework/service.ts";
import type { ChainEvent } from "../../services/events/handlers.ts";
import { address } from "../../services/signed.ts";
import { ballotToSign } from "./ballot.ts";
import { type Phase, type PhaseContext, withPhase } from "./phases.ts";
import { proposerSuffix } from "./proposals.ts";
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

/**
 * The largest uint256. Limiting the number of digits is not enough: proposal ids are hashes, so many of them have as
 * many digits as this number.
 */
const uint256Max = String(2n ** 256n - 1n);
export const uint256 = z
  .string()
  .regex(/^\d{1,78}$/, "expected a whole number, as text")
  .refine(
    (text) => text.padStart(uint256Max.length, "0") <= uint256Max,
    "expected at most 256 bits",
  );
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

/** No permission is needed, because an unsigned transaction reveals nothing and changes nothing. */
const open = true;

const aboutPrefix = "{chainId, toSign}: transactions for your own wallet, to";
const phaseErrorNote = "409 proposal.phase if it is past that step";

export function withCallsToSign<Calls>(base: Service<typeof governanceTables, Calls>) {
  return withVotes(withStakes(withSteps(base)));
}

function withSteps<Calls>(base: Service<typeof governanceTables, Calls>) {
  return base
    .query(
      "POST /api/v1/governance/queue",
      {
        open,
        about: `${aboutPrefix} queue a proposal that succeeded; ${phaseErrorNote}`,
        body: proposalBody,
      },
      (context) => prepareStep(context, "queue"),
    )
    .query(
      "POST /api/v1/governance/execute",
      {
        open,
        about: `${aboutPrefix} execute a proposal after its delay; ${phaseErrorNote}`,
        body: proposalBody,
      },
      (context) => prepareStep(context, "execute"),
    );
}

function withStakes<Calls>(base: Service<typeof governanceTables, Calls>) {
  return base
    .query(
      "POST /api/v1/governance/stake",
      { open, about: `${aboutPrefix} stake an amount, in the token's smallest unit`, body: amount },
      (context) => {
        const [value, staking] = [
          BigInt(context.body.amount),
          findContractAddress(context, "staking"),
        ];
        return toSign(context, [
          [
            findContractAddress(context, "clustertoken"),
            AbiFunction.encodeData(approve, [staking, value]),
          ],
          [staking, AbiFunction.encodeData(stake, [value])],
        ]);
      },
    )
    .query(
      "POST /api/v1/governance/unstake",
      { open, about: `${aboutPrefix} begin a stake's cooldown`, body: amount },
      (context) => {
        const data = AbiFunction.encodeData(unstake, [BigInt(context.body.amount)]);
        return toSign(context, [[findContractAddress(context, "staking"), data]]);
      },
    )
    .query(
      "POST /api/v1/governance/withdraw",
      { open, about: `${aboutPrefix} withdraw a stake after its cooldown`, body: emptyBody },
      (context) =>
        toSign(context, [
          [findContractAddress(context, "staking"), AbiFunction.encodeData(withdraw)],
        ]),
    )
    .query(
      "POST /api/v1/governance/claim",
      {
        open,
        about: `${aboutPrefix} pay out an account's staking reward`,
        body: z.strictObject({ account: address }),
      },
      (context) => {
        const data = AbiFunction.encodeData(claim, [context.body.account as Hex]);
        return toSign(context, [[findContractAddress(context, "staking"), data]]);
      },
    );
}

function withVotes<Calls>(base: Service<typeof governanceTables, Calls>) {
  return base
    .query(
      "POST /api/v1/governance/vote",
      {
        open,
        about: `${aboutPrefix} vote; ${phaseErrorNote}. With voter and nonce (the governor's nonces(voter)) also typedData: once signed, anybody can submit it by castVoteBySig`,
        body: z
          .strictObject({
            proposal: uint256,
            side: z.enum(sides),
            reason: z.string().max(1_000).default(""),
            /** For a signed ballot: `voter` is the signer, and `nonce` is the governor's `nonces(voter)`. */
            voter: address.optional(),
            nonce: uint256.optional(),
          })
          .refine(
            ({ voter, nonce }) => (voter === undefined) === (nonce === undefined),
            "expected both of voter and nonce, or neither",
          )
          .refine(
            ({ voter, reason }) => voter === undefined || reason === "",
            "expected no reason together with voter: a signed ballot cannot include one",
          ),
      },
      (context) => {
        const { proposal, side, reason, voter, nonce } = context.body;
        const governor = findContractAddress(context, "governor");
        requireAllowedPhase(context, "vote");
        const args = [BigInt(proposal), sides.indexOf(side), reason] as const;
        const response = toSign(context, [[governor, AbiFunction.encodeData(vote, args)]]);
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
        about: `${aboutPrefix} propose calls of the cluster's timelock; it names its proposer, so that nobody else can submit it first`,
        body: z.strictObject({
          /**
           * The signer. Only this account can submit the proposal. With older governors, somebody else could submit it
           * first and then cancel it.
           */
          proposer: address,
          description: z.string().min(1).max(10_000),
          calls,
        }),
      },
      (context) => {
        const { calls, description, proposer } = context.body;
        const data = AbiFunction.encodeData(propose, [
          calls.map(({ to }) => to as Hex),
          calls.map(({ value }) => BigInt(value)),
          calls.map(({ data }) => data as Hex),
          description + proposerSuffix(proposer),
        ]);
        return toSign(context, [[findContractAddress(context, "governor"), data]]);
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
 * The phases in which each step may be prepared. The transaction succeeds only in the last phase of each list. Earlier
 * phases are allowed because the chain's time may be ahead of what members know, and a wallet may sign early.
 */
const allowedPhases = {
  vote: ["pending", "active"],
  queue: ["pending", "active", "succeeded"],
  execute: ["pending", "active", "succeeded", "queued"],
} as const satisfies Record<string, readonly Phase[]>;

/** Refuses to prepare a transaction that can only fail, because it would still cost its sender gas. */
function requireAllowedPhase(context: ProposalContext, step: keyof typeof allowedPhases): Proposal {
  const id = context.body.proposal;
  const proposal = context.proposals.get(id);
  if (proposal === undefined) return context.refuse(404, "proposal.unknown", unknownProposal(id));
  const { phase } = withPhase(context, proposal);
  const phases: readonly Phase[] = allowedPhases[step];
  if (phases.includes(phase)) return proposal;
  const detail = `the proposal is ${phase}: expected one that is ${phases.at(-1)}`;
  return context.refuse(409, "proposal.phase", { id, phase, detail });
}

/** The governor stores only a proposal's hash, and needs the whole content again. */
function prepareStep(context: StepContext, step: "queue" | "execute") {
  const governor = findContractAddress(context, "governor");
  const id = context.body.proposal;
  const { descriptionHash } = requireAllowedPhase(context, step);
  const storedContent = context.proposed.get(id);
  if (descriptionHash === null || storedContent === undefined) {
    const detail = "the members store only a part of this proposal: call the governor directly";
    return context.refuse(409, "proposal.isCut", { id, detail });
  }
  const args = [
    storedContent.calls.map(({ to }) => to as Hex),
    storedContent.calls.map(({ value }) => BigInt(value)),
    storedContent.calls.map(({ data }) => data as Hex),
    descriptionHash as Hex,
  ] as const;
  return toSign(context, [[governor, AbiFunction.encodeData(steps[step], args)]]);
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
function findContractAddress(context: SignContext, source: string): Hex {
  for (const [, { contract }] of context.chainEvents.entries(`${source}/`)) return contract as Hex;
  const detail = `the cluster follows no contract named ${source}: \`npx dstack-cluster governance\` has it follow them`;
  return context.refuse(409, "governance.none", { detail });
}

function toSign({ chain }: SignContext, calls: readonly (readonly [to: Hex, data: Hex])[]) {
  const { chainId } = chain;
  return { chainId, toSign: calls.map(([to, data]) => ({ to, value: "0x0", data })) };
}
