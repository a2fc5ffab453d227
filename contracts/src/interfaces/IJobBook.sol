// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.37;

import {Held, StatePath} from "../libraries/StateTree.sol";
import {Checkpoint} from "./MembershipTypes.sol";

/// @notice What a creator asks for, and pays.
struct JobSpec {
    /// ERC-20; zero: the chain's own coin.
    address token;
    /// In the token's smallest unit.
    uint256 reward;
    /// Until when the work is to be submitted, in seconds since the Unix epoch.
    uint64 deadline;
    /// How long the creator may then take to look at it.
    uint32 reviewSeconds;
    /// Of the worker, 0 to 1000, by the cluster's own books.
    uint16 minReputation;
    /// The one worker that may be paid; zero: any.
    address provider;
    /// Of the job's description, which the cluster has.
    bytes32 descriptionHash;
    /// Of its input, at most 256 bytes.
    string inputCid;
}

/// @notice What a worker's machine has for jobs.
struct Capabilities {
    /// Cores.
    uint32 cpu;
    uint32 memoryMb;
    /// Empty: it has none.
    string gpuModel;
    uint32 vramMb;
    bool docker;
    bool wasm;
}

/// @notice What the contract keeps of a job.
struct Job {
    address creator;
    /// From the next second on anyone may have the creator refunded.
    uint64 expiresAt;
    /// The share of the escrow that the worker does not get, in hundredths of a percent.
    uint16 feeBasisPoints;
    address provider;
    address token;
    /// Zero once it was paid or refunded.
    uint256 escrow;
    /// What was funded: `keccak256(abi.encode(creator, spec))`, with the reward that a worker would get.
    bytes32 funding;
}

/// @title Rewards for jobs, kept until a cluster has decided
interface IJobBook {
    /// @notice A reward was deposited; `spec.reward` is what a worker gets of it: what really arrived, less the fee.
    /// `funding` as the contract keeps it.
    event JobCreated(uint256 indexed id, address indexed creator, bytes32 funding, JobSpec spec);
    /// @notice The creator wants the job no longer: the cluster decides.
    event JobCancellationRequested(uint256 indexed id);
    /// @notice The worker has earned the reward, or half of it, and the amount is its own. It gets coins at once, with
    /// `Claimed`, and can claim what it refuses, and tokens.
    event JobPaid(uint256 indexed id, address indexed worker, address token, uint256 amount);
    /// @notice The fee of a job that was paid is an account's, in the same way.
    event FeeTaken(uint256 indexed id, address indexed receiver, uint256 amount);
    /// @notice The reward is the creator's again, in the same way; beside `JobPaid`, half of it.
    event JobRefunded(uint256 indexed id, address indexed creator, address token, uint256 amount);
    /// @notice An account was paid all that it had a claim to.
    event Claimed(address indexed token, address indexed account, uint256 amount);
    /// @notice Jobs that are created from now on pay this share of their rewards, in hundredths of a percent.
    event FeeSet(uint16 basisPoints, address receiver);
    /// @notice Later rewards in this token must be at least `rewardMin`. Zero: it is no longer allowed.
    event TokenAllowed(address indexed token, uint256 rewardMin);
    /// @notice A worker offers its machine, or says anew what it has.
    event WorkerRegistered(address indexed worker, Capabilities capabilities, string contact);

    /// @notice The deadline is not in the future.
    error DeadlinePassed(uint64 deadline, uint256 blockTimestamp);
    /// @notice Deadline and review end later than any job may.
    error EndsTooLate(uint256 end, uint256 latest);
    /// @notice The CID of the input is longer than any is.
    error InputCidTooLong(uint256 length, uint256 most);
    /// @notice Coins sent with the call are the reward where it is in coins, and none are where not.
    error WrongPayment(uint256 sent, uint256 expected);
    /// @notice There is no contract at the token's address.
    error NotAToken(address token);
    /// @notice Nothing arrived.
    error NoReward();
    /// @notice So little of the chain's own coin pays for no job.
    error RewardTooSmall(uint256 reward, uint256 least);
    /// @notice The jobs for tokens that are not allowed are used up. Pay in coins, or ask the membership
    /// contract's owner to call `allowToken`.
    error TokenNotAllowed(address token);
    /// @notice No job has this id.
    error UnknownJob(uint256 id);
    /// @notice The job was paid or refunded already.
    error JobClosed(uint256 id);
    /// @notice This is for the job's creator alone.
    error NotCreator(address caller, address creator);
    /// @notice The job was for another worker.
    error NotProvider(address worker, address provider);
    /// @notice The proof is of another outcome than the one named.
    error WrongOutcome(string outcome, string expected);
    /// @notice The proof does not lead from `settlementKey(id)` and the outcome to the certified state.
    error NotInState(uint256 id);
    /// @notice The cluster still has time to settle the job.
    error NotExpired(uint256 blockTimestamp, uint64 expiresAt);
    /// @notice The account has no credit in this token.
    error NothingToClaim(address token, address account);
    /// @notice This is for the membership contract's owner alone.
    error NotMembershipOwner(address caller, address owner);
    /// @notice No job may pay so large a share, or this one's creator does not agree to it.
    error FeeTooHigh(uint16 basisPoints, uint16 most);
    /// @notice A fee needs an account that gets it.
    error NoReceiver();
    /// @notice The GPU's model and the contact are longer than members keep.
    error WorkerTooLong(uint256 length, uint256 most);

    /// @notice Deposits the reward for a job. In tokens it is what really arrives of `spec.reward`, for
    /// which the caller has to have approved this contract. In coins a worker gets it less the fee of now.
    /// @return id counted from 1
    function createJob(JobSpec memory spec) external payable returns (uint256 id);

    /// @notice The same, unless the fee has come to be higher than the creator knows.
    /// @param feeBasisPointsMax hundredths of a percent
    function createJobWithFeeLimit(JobSpec memory spec, uint16 feeBasisPointsMax)
        external
        payable
        returns (uint256 id);

    /// @notice Asks the cluster to call the job off. The refund comes by `settle`, unless a worker has
    /// earned the reward by then. To ask again does nothing.
    function cancelJob(uint256 id) external;

    /// @notice Pays the reward as the cluster decided. Anyone may bring the proof, which is what
    /// `GET /proof?key=` answers for `settlementKey(id)`.
    /// @param worker whom the cluster names: confirmed, or to share with the creator; zero: the creator is refunded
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

    /// @notice Refunds the creator of a job that nobody settled in time. Anyone may ask for it.
    function expire(uint256 id) external;

    /// @notice Pays the caller all its credit in a token; zero: in the chain's own coin.
    function claim(address token) external;

    /// @notice The same for any account, to which alone it is paid.
    function claim(address token, address account) external;

    /// @notice Has jobs that are created from now on pay a fee, if a worker earns their reward and it is in the
    /// chain's own coin. For the membership contract's owner, such as a timelock.
    /// @param basisPoints hundredths of a percent, at most 1,000
    /// @param receiver gets the fees of all jobs as they are paid; those that it refuses it can claim as any credit
    function setFee(uint16 basisPoints, address receiver) external;

    /// @notice Allows any number of jobs with rewards in a token. All other tokens share 1,000 jobs. Only the
    /// membership contract's owner may call it. Existing jobs are not affected.
    /// @param rewardMin in the token's smallest unit; zero: the token is no longer allowed
    function allowToken(address token, uint256 rewardMin) external;

    /// @notice Has the cluster know the caller as a worker. It is given jobs once the cluster hears from it.
    /// @param contact for people, such as an address of e-mail; at most 256 bytes with the GPU's model
    function registerWorker(Capabilities calldata capabilities, string calldata contact) external;

    /// @notice How many jobs there are; their ids count from 1.
    function jobCount() external view returns (uint256);

    /// @notice What is kept of a job; all zero where there is none.
    function jobOf(uint256 id) external view returns (Job memory);

    /// @notice The smallest reward in an allowed token; zero for other tokens.
    function rewardMinOf(address token) external view returns (uint256);

    /// @notice What an account may claim.
    function creditOf(address token, address account) external view returns (uint256);

    /// @notice What a job pays that is created now, and who gets the fees of all jobs.
    function fee() external view returns (uint16 basisPoints, address receiver);

    /// @notice The key of the cluster's store that holds a job's outcome. It names what was funded: after a
    /// reorganisation another job may have the id.
    function settlementKey(uint256 id) external view returns (string memory);
}
