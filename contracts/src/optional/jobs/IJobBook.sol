// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {Held, StatePath} from "../../libraries/StateTree.sol";
import {Checkpoint} from "../../interfaces/MembershipTypes.sol";

/// @notice A job's terms and reward.
struct JobSpec {
    /// ERC-20; zero: the chain's own coin.
    address token;
    /// In the token's smallest unit.
    uint256 reward;
    /// When the result is due, in seconds since the Unix epoch.
    uint64 deadline;
    /// How long the creator may then review it.
    uint32 reviewSeconds;
    /// The reputation that a worker needs in the cluster, 0 to 1000.
    uint16 minReputation;
    /// The one worker that may be paid; zero: any.
    address provider;
    /// Hash of the job's description, which the cluster stores.
    bytes32 descriptionHash;
    /// CID of the job's input, at most 256 bytes.
    string inputCid;
}

/// @notice The resources that a worker offers.
struct Capabilities {
    /// Cores.
    uint32 cpu;
    uint32 memoryMb;
    /// Empty: no GPU.
    string gpuModel;
    uint32 vramMb;
    bool docker;
    bool wasm;
}

/// @notice A job as the contract stores it.
struct Job {
    address creator;
    /// After this time anyone may have the creator refunded.
    uint64 expiresAt;
    /// The share of the escrow that the worker does not get, in hundredths of a percent.
    uint16 feeBasisPoints;
    address provider;
    address token;
    /// Zero once it was paid or refunded.
    uint256 escrow;
    /// Identifies the funding: `keccak256(abi.encode(creator, spec))`, with the reward that a
    /// worker would get.
    bytes32 funding;
}

/// @title Escrow for job rewards, until a cluster decides who gets them
interface IJobBook {
    /// @notice A reward was deposited. `spec.reward` is the amount that arrived, less the fee.
    /// `funding` is the same as in `Job`.
    event JobCreated(uint256 indexed id, address indexed creator, bytes32 funding, JobSpec spec);
    /// @notice The creator asks to cancel the job. The cluster decides.
    event JobCancellationRequested(uint256 indexed id);
    /// @notice The worker has earned this amount: the reward, or half of it. Coins are sent at
    /// once, with `Claimed`. Tokens and refused coins become a credit.
    event JobPaid(uint256 indexed id, address indexed worker, address token, uint256 amount);
    /// @notice A job's fee was paid, in the same way.
    event FeeTaken(uint256 indexed id, address indexed receiver, uint256 amount);
    /// @notice The creator was refunded, in the same way. Together with `JobPaid`, it got half.
    event JobRefunded(uint256 indexed id, address indexed creator, address token, uint256 amount);
    /// @notice Coins or tokens were sent to an account, or to the receiver that it named.
    event Claimed(address indexed token, address indexed account, uint256 amount);
    /// @notice Jobs that are created from now on pay this share of their rewards, in hundredths of
    /// a percent.
    event FeeSet(uint16 basisPoints, address receiver);
    /// @notice Later rewards in this token must be at least `rewardMin`. Zero: it is no longer
    /// allowed.
    event TokenAllowed(address indexed token, uint256 rewardMin);
    /// @notice A worker registered, or updated its capabilities.
    event WorkerRegistered(address indexed worker, Capabilities capabilities, string contact);

    /// @notice The deadline is not in the future.
    error DeadlinePassed(uint64 deadline, uint256 blockTimestamp);
    /// @notice Deadline and review end more than a year from now.
    error EndsTooLate(uint256 end, uint256 latest);
    /// @notice The input's CID is too long.
    error InputCidTooLong(uint256 length, uint256 most);
    /// @notice The call must carry exactly the reward if that is in coins, and no coins otherwise.
    error WrongPayment(uint256 sent, uint256 expected);
    /// @notice There is no contract at the token's address.
    error NotAToken(address token);
    /// @notice Nothing arrived.
    error NoReward();
    /// @notice The reward is below the minimum for its coin or token.
    error RewardTooSmall(uint256 reward, uint256 least);
    /// @notice The jobs for tokens that are not allowed are used up. Pay in coins, or ask the
    /// membership contract's owner to call `allowToken`.
    error TokenNotAllowed(address token);
    /// @notice No job has this id.
    error UnknownJob(uint256 id);
    /// @notice The job was paid or refunded already.
    error JobClosed(uint256 id);
    /// @notice Only the job's creator may call this.
    error NotCreator(address caller, address creator);
    /// @notice The job was for another worker.
    error NotProvider(address worker, address provider);
    /// @notice The proof shows another outcome than the one named.
    error WrongOutcome(string outcome, string expected);
    /// @notice The proof does not lead from `settlementKey(id)` and the outcome to the certified
    /// state.
    error NotInState(uint256 id);
    /// @notice The cluster still has time to settle the job.
    error NotExpired(uint256 blockTimestamp, uint64 expiresAt);
    /// @notice The account has a credit in this token, but none of the token is left.
    error NothingToClaim(address token, address account);
    /// @notice Only the membership contract's owner may call this.
    error NotMembershipOwner(address caller, address owner);
    /// @notice The fee is above the contract's maximum, or above the creator's limit.
    error FeeTooHigh(uint16 basisPoints, uint16 most);
    /// @notice The receiver is the zero address.
    error NoReceiver();
    /// @notice The GPU's model and the contact are too long together.
    error WorkerTooLong(uint256 length, uint256 most);

    /// @notice Deposits the reward for a job. For a token, approve this contract first; the reward
    /// is the amount that actually arrives. For coins, the worker gets the reward less the current
    /// fee.
    /// @return id counted from 1
    function createJob(JobSpec memory spec) external payable returns (uint256 id);

    /// @notice Like `createJob`, but reverts if the fee is above the creator's limit.
    /// @param feeBasisPointsMax hundredths of a percent
    function createJobWithFeeLimit(JobSpec memory spec, uint16 feeBasisPointsMax)
        external
        payable
        returns (uint256 id);

    /// @notice Asks the cluster to cancel the job. The refund comes by `settle`, unless a worker
    /// has earned the reward by then. A second call does nothing.
    function cancelJob(uint256 id) external;

    /// @notice Pays the reward as the cluster decided. Anyone may bring the proof, which is what
    /// `GET /proof?key=` answers for `settlementKey(id)`.
    /// @param worker the worker that the outcome names, to be paid all or half; zero: the creator
    /// is refunded
    /// @param held what the key holds
    /// @param path from the key to the state's hash
    /// @param checkpoint of that state
    /// @param signerBitmap bit i is set if the member in slot i signed the checkpoint
    /// @param signatures 65 bytes (r, s, v with v 27 or 28) for each signer, ascending by slot
    function settle(
        uint256 id,
        address worker,
        Held calldata held,
        StatePath calldata path,
        Checkpoint calldata checkpoint,
        uint256 signerBitmap,
        bytes calldata signatures
    ) external;

    /// @notice Refunds the creator of a job that nobody settled in time. Anyone may call it.
    function expire(uint256 id) external;

    /// @notice Pays the caller its credit in a token; zero: in the chain's own coin. If the
    /// contract holds less of a token, it pays that, and the rest stays a credit. Without a credit,
    /// this and the other ways to claim do nothing.
    function claim(address token) external;

    /// @notice Pays any account its credit. Anyone may call it.
    function claim(address token, address account) external;

    /// @notice Pays the caller's credit to another address, for callers that cannot receive it.
    /// @param most limits the amount, which leaves room for a fee that a token charges its sender
    function claimTo(address token, address receiver, uint256 most) external;

    /// @notice Sets the fee for later jobs. It applies to rewards in coins that a worker earns.
    /// Only the membership contract's owner may call it.
    /// @param basisPoints hundredths of a percent, at most 1,000
    /// @param receiver gets each fee when its job is paid, or a credit if it refuses the coins
    function setFee(uint16 basisPoints, address receiver) external;

    /// @notice Allows any number of jobs with rewards in a token. All other tokens share 1,000
    /// jobs. Only the membership contract's owner may call it. Existing jobs are not affected.
    /// @param rewardMin in the token's smallest unit; zero: the token is no longer allowed
    function allowToken(address token, uint256 rewardMin) external;

    /// @notice Announces the caller as a worker. It gets jobs once it contacts the cluster.
    /// @param contact for people, such as an e-mail address; at most 256 bytes together with the
    /// GPU's model
    function registerWorker(Capabilities calldata capabilities, string calldata contact) external;

    /// @notice How many jobs there are; their ids count from 1.
    function jobCount() external view returns (uint256);

    /// @notice A stored job; all fields are zero if there is none.
    function jobOf(uint256 id) external view returns (Job memory);

    /// @notice The smallest reward in an allowed token; zero for other tokens.
    function rewardMinOf(address token) external view returns (uint256);

    /// @notice The amount that an account can claim.
    function creditOf(address token, address account) external view returns (uint256);

    /// @notice The fee for new jobs, and the receiver of all fees.
    function fee() external view returns (uint16 basisPoints, address receiver);

    /// @notice The key in the cluster's store that holds a job's outcome. It includes the funding's
    /// hash, because after a reorganisation another job may have the same id.
    function settlementKey(uint256 id) external view returns (string memory);
}
