// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {Ownable} from "@openzeppelin/contracts/access/Ownable.sol";
import {IERC20} from "@openzeppelin/contracts/token/ERC20/IERC20.sol";
import {SafeERC20} from "@openzeppelin/contracts/token/ERC20/utils/SafeERC20.sol";
import {Address} from "@openzeppelin/contracts/utils/Address.sol";
import {
    ReentrancyGuardTransient
} from "@openzeppelin/contracts/utils/ReentrancyGuardTransient.sol";
import {Strings} from "@openzeppelin/contracts/utils/Strings.sol";
import {Math} from "@openzeppelin/contracts/utils/math/Math.sol";
import {Capabilities, IJobBook, Job, JobSpec} from "./IJobBook.sol";
import {Checkpoint} from "../../interfaces/MembershipTypes.sol";
import {Held, StatePath} from "../../libraries/StateTree.sol";
import {ReceiptVerifier} from "../../ReceiptVerifier.sol";

/// @title Escrow for job rewards, paid out against a proof
/// @notice It holds a reward until a quorum of the cluster's members has signed a state that says
/// who gets it. No single key, leader or owner can decide that.
///
/// SAFETY ASSUMES that the membership contract's owner allows no code that signs false outcomes,
/// and no KMS root of its own. Such nodes could join and form a quorum. To guard against that, let
/// a timelock own the membership contract, with a delay longer than jobs take.
///
/// It also assumes that only the cluster's job service writes an outcome, and only once. So a
/// certificate of any age is valid, until a recovery of the cluster: that can undo an outcome that
/// is not settled yet. A token's balances must change only by transfers. A token that breaks this
/// harms only the jobs that use it.
///
/// LIVENESS ASSUMES nothing: without a proof, the reward goes back to its creator in the end.
///
/// WHO MAY: anyone may create, settle and expire jobs, have an account's credit paid to it, and
/// register as a worker. A creator may ask to cancel its job. The membership contract's owner may
/// set the fee and allow tokens, for later jobs. Nobody administers the funds.
contract JobBook is ReentrancyGuardTransient, IJobBook {
    using SafeERC20 for IERC20;

    struct Fee {
        uint16 basisPoints;
        address receiver;
    }

    /// @notice Version 1 of this contract has no such function.
    uint256 public constant VERSION = 2;
    /// @notice Time after deadline and review in which a proof can be brought. Then the creator can
    /// be refunded.
    uint256 public constant SETTLEMENT_SECONDS = 30 days;
    /// @notice Maximum time until deadline and review end. Without it a mistake, such as a deadline
    /// in milliseconds, would lock a reward for good.
    uint256 public constant DURATION_MAX = 365 days;
    /// @notice In hundredths of a percent.
    uint16 public constant FEE_BASIS_POINTS_MAX = 1000;
    /// @dev Gas for a receiver of coins: enough for `ClusterStaking`, and cheap for the caller.
    uint256 private constant RECEIVER_GAS = 100_000;
    /// @notice Smallest reward in the chain's own coin, in wei. Members store every job, and less
    /// would not pay for its settlement even on the cheapest chains.
    uint256 public constant REWARD_MIN = 1e12;
    /// @notice How many jobs, in all, may have a reward in a token that is not allowed. Anyone can
    /// make a worthless token, and members store every job.
    uint256 public constant OTHER_TOKEN_JOBS_MAX = 1000;
    /// @notice Limited because members store it for every job.
    uint256 public constant INPUT_CID_BYTES_MAX = 256;
    /// @notice Limit for a worker's texts together, which members store too.
    uint256 public constant WORKER_BYTES_MAX = 256;

    /// @notice Checks proofs against the cluster's membership contract.
    ReceiptVerifier public immutable VERIFIER;

    /// @inheritdoc IJobBook
    uint256 public jobCount;
    /// @inheritdoc IJobBook
    mapping(address token => mapping(address account => uint256 amount)) public creditOf;
    /// @inheritdoc IJobBook
    Fee public fee;
    mapping(uint256 id => Job) private _jobs;
    mapping(uint256 id => bool) private _isCancelled;
    /// @inheritdoc IJobBook
    mapping(address token => uint256 reward) public rewardMinOf;
    uint256 private _otherTokenJobs;

    constructor(ReceiptVerifier verifier) {
        VERIFIER = verifier;
    }

    /// @inheritdoc IJobBook
    function createJob(JobSpec memory spec) external payable returns (uint256 id) {
        return createJobWithFeeLimit(spec, FEE_BASIS_POINTS_MAX);
    }

    /// @inheritdoc IJobBook
    function createJobWithFeeLimit(JobSpec memory spec, uint16 feeBasisPointsMax)
        public
        payable
        nonReentrant
        returns (uint256 id)
    {
        uint256 end = _endOf(spec);
        // Token rewards pay no fee: its receiver would have to trust every token.
        uint16 feeBasisPoints = spec.token == address(0) ? fee.basisPoints : 0;
        require(feeBasisPoints <= feeBasisPointsMax, FeeTooHigh(feeBasisPoints, feeBasisPointsMax));
        // This external call comes before the effects. Without the reentrancy guard, a token that
        // calls back could have one transfer counted for two jobs.
        uint256 escrow = _deposit(spec.token, spec.reward);
        require(escrow > 0, NoReward());
        _admitReward(spec.token, escrow);
        spec.reward = escrow - _feeOf(escrow, feeBasisPoints);

        id = ++jobCount;
        bytes32 funding = keccak256(abi.encode(msg.sender, spec));
        _jobs[id] = Job({
            creator: msg.sender,
            // The cast is safe: this is at most a year and a month from now.
            expiresAt: uint64(end + SETTLEMENT_SECONDS),
            feeBasisPoints: feeBasisPoints,
            provider: spec.provider,
            token: spec.token,
            escrow: escrow,
            funding: funding
        });
        emit JobCreated(id, msg.sender, funding, spec);
    }

    /// @inheritdoc IJobBook
    function cancelJob(uint256 id) external {
        address creator = _openJob(id).creator;
        require(msg.sender == creator, NotCreator(msg.sender, creator));
        // Emit the event only once: members process each one, and repeating it would be cheap.
        if (_isCancelled[id]) return;

        _isCancelled[id] = true;
        emit JobCancellationRequested(id);
    }

    /// @inheritdoc IJobBook
    function settle(
        uint256 id,
        address worker,
        Held calldata held,
        StatePath calldata path,
        Checkpoint calldata checkpoint,
        uint256 signerBitmap,
        bytes calldata signatures
    ) external nonReentrant {
        bool isHalved = _requireOutcome(id, worker, held.value);
        bytes memory key = bytes(settlementKey(id));
        require(
            VERIFIER.verifyValue(key, held, path, checkpoint, signerBitmap, signatures),
            NotInState(id)
        );

        if (worker == address(0)) _refund(id);
        else _pay(id, worker, isHalved);
    }

    /// @inheritdoc IJobBook
    function expire(uint256 id) external nonReentrant {
        uint64 expiresAt = _openJob(id).expiresAt;
        require(block.timestamp > expiresAt, NotExpired(block.timestamp, expiresAt));

        _refund(id);
    }

    /// @inheritdoc IJobBook
    function claim(address token) external nonReentrant {
        _claim(token, msg.sender, msg.sender, type(uint256).max);
    }

    /// @inheritdoc IJobBook
    function claim(address token, address account) external nonReentrant {
        _claim(token, account, account, type(uint256).max);
    }

    /// @inheritdoc IJobBook
    function claimTo(address token, address receiver, uint256 most) external nonReentrant {
        require(receiver != address(0), NoReceiver());
        _claim(token, msg.sender, receiver, most);
    }

    /// @inheritdoc IJobBook
    function setFee(uint16 basisPoints, address receiver) external {
        _requireMembershipOwner();
        require(basisPoints <= FEE_BASIS_POINTS_MAX, FeeTooHigh(basisPoints, FEE_BASIS_POINTS_MAX));
        // A fee of zero needs a receiver too, because earlier jobs may still pay their fee.
        require(receiver != address(0), NoReceiver());

        fee = Fee(basisPoints, receiver);
        emit FeeSet(basisPoints, receiver);
    }

    /// @inheritdoc IJobBook
    function allowToken(address token, uint256 rewardMin) external {
        _requireMembershipOwner();
        require(token.code.length > 0, NotAToken(token));

        rewardMinOf[token] = rewardMin;
        emit TokenAllowed(token, rewardMin);
    }

    /// @inheritdoc IJobBook
    function registerWorker(Capabilities calldata capabilities, string calldata contact) external {
        uint256 length = bytes(capabilities.gpuModel).length + bytes(contact).length;
        require(length <= WORKER_BYTES_MAX, WorkerTooLong(length, WORKER_BYTES_MAX));

        emit WorkerRegistered(msg.sender, capabilities, contact);
    }

    /// @inheritdoc IJobBook
    function jobOf(uint256 id) external view returns (Job memory) {
        return _jobs[id];
    }

    /// @inheritdoc IJobBook
    function settlementKey(uint256 id) public view returns (string memory) {
        return string.concat(
            "dstack-cluster/jobs/settlements/",
            Strings.toHexString(address(this)),
            "/",
            Strings.toString(id),
            "/",
            Strings.toHexString(uint256(_jobs[id].funding), 32)
        );
    }

    /// @dev Checks the spec's limits.
    /// @return end when the job's review ends
    function _endOf(JobSpec memory spec) private view returns (uint256 end) {
        require(spec.deadline > block.timestamp, DeadlinePassed(spec.deadline, block.timestamp));
        end = uint256(spec.deadline) + spec.reviewSeconds;
        uint256 latest = block.timestamp + DURATION_MAX;
        require(end <= latest, EndsTooLate(end, latest));
        uint256 cidLength = bytes(spec.inputCid).length;
        require(cidLength <= INPUT_CID_BYTES_MAX, InputCidTooLong(cidLength, INPUT_CID_BYTES_MAX));
    }

    /// @dev Refuses a reward below its token's minimum. A token without one uses up the shared
    /// allowance.
    function _admitReward(address token, uint256 escrow) private {
        uint256 least = token == address(0) ? REWARD_MIN : rewardMinOf[token];
        require(escrow >= least, RewardTooSmall(escrow, least));
        if (least == 0) {
            require(++_otherTokenJobs <= OTHER_TOKEN_JOBS_MAX, TokenNotAllowed(token));
        }
    }

    function _requireMembershipOwner() private view {
        address owner = Ownable(address(VERIFIER.MEMBERSHIP())).owner();
        require(msg.sender == owner, NotMembershipOwner(msg.sender, owner));
    }

    /// @return arrived the increase of the contract's balance
    function _deposit(address token, uint256 reward) private returns (uint256 arrived) {
        uint256 expected = token == address(0) ? reward : 0;
        require(msg.value == expected, WrongPayment(msg.value, expected));
        if (token == address(0)) return reward;

        require(token.code.length > 0, NotAToken(token));
        uint256 before = IERC20(token).balanceOf(address(this));
        IERC20(token).safeTransferFrom(msg.sender, address(this), reward);
        return IERC20(token).balanceOf(address(this)) - before;
    }

    /// @dev An undecided dispute splits the reward in half. Any other split would make cheating pay
    /// more for one side: the creator by disputing good work, or the worker by submitting rubbish.
    /// Burning the reward would let any stranger destroy a creator's money, or threaten to, because
    /// workers need no deposit.
    function _pay(uint256 id, address worker, bool isHalved) private {
        (Job memory job, address feeReceiver) = (_jobs[id], fee.receiver);
        _jobs[id].escrow = 0;
        uint256 returned = isHalved ? job.escrow / 2 : 0;
        uint256 earned = job.escrow - returned;
        uint256 kept = _feeOf(earned, job.feeBasisPoints);

        emit JobPaid(id, worker, job.token, earned - kept);
        _give(job.token, worker, earned - kept);
        if (returned > 0) {
            emit JobRefunded(id, job.creator, job.token, returned);
            _give(job.token, job.creator, returned);
        }
        if (kept > 0) {
            emit FeeTaken(id, feeReceiver, kept);
            _give(job.token, feeReceiver, kept);
        }
    }

    function _refund(uint256 id) private {
        Job storage job = _jobs[id];
        (address creator, address token, uint256 escrow) = (job.creator, job.token, job.escrow);
        job.escrow = 0;

        emit JobRefunded(id, creator, token, escrow);
        _give(token, creator, escrow);
    }

    /// @dev Sends coins at once, because somebody could stake just before piled-up fees are
    /// claimed. Tokens become a credit, because a token could make the settlement revert.
    function _give(address token, address account, uint256 amount) private {
        bool isPaid = false;
        // The caller cannot force a credit by giving too little gas: the 64th that would be left
        // does not pay for storing one.
        if (token == address(0)) {
            (isPaid,) = account.call{value: amount, gas: RECEIVER_GAS}("");
        }
        if (isPaid) emit Claimed(token, account, amount);
        else creditOf[token][account] += amount;
    }

    function _claim(address token, address account, address receiver, uint256 most) private {
        uint256 credit = creditOf[token][account];
        uint256 amount = Math.min(credit, most);
        // Callers cannot know that there is a credit: `settle` may have sent the coins at once, and
        // anyone may claim for an account.
        if (amount == 0) return;
        // If a token has shrunk the balance, the last credit would otherwise be locked whole.
        if (token != address(0)) {
            amount = Math.min(amount, IERC20(token).balanceOf(address(this)));
            require(amount > 0, NothingToClaim(token, account));
        }

        creditOf[token][account] = credit - amount;
        emit Claimed(token, account, amount);

        if (token == address(0)) Address.sendValue(payable(receiver), amount);
        else IERC20(token).safeTransfer(receiver, amount);
    }

    /// @dev Rounded down, so that something is left of any reward.
    function _feeOf(uint256 escrow, uint16 basisPoints) private pure returns (uint256) {
        return Math.mulDiv(escrow, basisPoints, 10_000);
    }

    function _openJob(uint256 id) private view returns (Job storage job) {
        job = _jobs[id];
        require(job.creator != address(0), UnknownJob(id));
        require(job.escrow > 0, JobClosed(id));
    }

    /// @dev Checks that the proven value is exactly this outcome, and that the job allows this
    /// worker.
    /// @return isHalved whether worker and creator share the reward
    function _requireOutcome(uint256 id, address worker, bytes calldata given)
        private
        view
        returns (bool isHalved)
    {
        address provider = _openJob(id).provider;
        require(
            worker == address(0) || provider == address(0) || worker == provider,
            NotProvider(worker, provider)
        );
        string memory expected =
            worker == address(0) ? '{"outcome":"refunded"}' : _outcomeFor("confirmed", worker);
        if (Strings.equal(string(given), expected)) return false;

        isHalved =
            worker != address(0) && Strings.equal(string(given), _outcomeFor("halved", worker));
        require(isHalved, WrongOutcome(string(given), expected));
    }

    function _outcomeFor(string memory outcome, address worker)
        private
        pure
        returns (string memory)
    {
        return string.concat(
            '{"outcome":"', outcome, '","worker":"', Strings.toHexString(worker), '"}'
        );
    }
}
