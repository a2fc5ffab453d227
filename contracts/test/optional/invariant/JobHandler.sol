// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {Job, JobSpec} from "../../../src/optional/jobs/IJobBook.sol";
import {JobBookTest} from "../support/JobBookTest.sol";
import {Greedy, Oddity, OddToken, Refusing} from "../support/Tokens.sol";

/// @notice Drives a job book through random calls in coins and in tokens of several kinds, and counts
/// what goes in and out. No action reverts: what the contract refuses is forgotten.
contract JobHandler is JobBookTest {
    uint256 private constant ACCOUNTS = 5;

    /// The chain's own coin, then tokens.
    address[4] public currencies;
    address[ACCOUNTS] private _accounts;
    Greedy public greedy;
    mapping(address currency => uint256) public deposited;
    mapping(address currency => uint256) public paidOut;
    bool public settledWithoutProof;
    bool public expiredEarly;
    bool public underpaid;
    /// What a worker gets for a job, as of its creation.
    mapping(uint256 id => uint256) private _promised;

    constructor() {
        JobBookTest.setUp();
        greedy = Greedy(payable(vm.deployCode("Tokens.sol:Greedy", abi.encode(book))));
        _accounts = [CREATOR, WORKER, STRANGER, address(greedy), address(new Refusing())];
        Oddity[3] memory kinds = [Oddity.None, Oddity.TakesFee, Oddity.CallsBack];
        for (uint256 i = 0; i < kinds.length; ++i) {
            OddToken made = newToken(kinds[i]);
            made.mint(CREATOR, type(uint128).max);
            made.mint(address(greedy), type(uint128).max);
            vm.prank(CREATOR);
            made.approve(address(book), type(uint256).max);
            currencies[i + 1] = address(made);
        }
        vm.deal(CREATOR, type(uint128).max);
    }

    function doCreate(uint256 currency, uint256 reward, bool greedily) external {
        JobSpec memory spec = specIn(currencies[currency % currencies.length]);
        spec.reward = bound(reward, 0, 100 ether);
        uint256 value = spec.token == address(0) ? spec.reward : 0;
        bool done = greedily
            ? attempt(CREATOR, address(greedy), value, abi.encodeCall(greedy.create, (spec)))
            : attempt(CREATOR, address(book), value, abi.encodeCall(book.createJob, (spec)));
        if (!done) return;
        uint256 arrived = spec.reward - (spec.token == currencies[2] ? spec.reward / 10 : 0);
        deposited[spec.token] += arrived;
        (uint16 basisPoints,) = book.fee();
        uint256 fee = spec.token == address(0) ? arrived * basisPoints / 10_000 : 0;
        _promised[book.jobCount()] = arrived - fee;
    }

    function doSetFee(uint16 basisPoints, uint256 receiver) external {
        address account = _accounts[receiver % ACCOUNTS];
        attempt(
            OWNER, address(book), 0, abi.encodeCall(book.setFee, (basisPoints % 1100, account))
        );
    }

    /// @param proved mostly the job itself; else the one whose proof is brought
    /// @param signers their bits
    /// @param isHalved whether the cluster has worker and creator share the reward
    function doSettle(uint256 id, uint256 proved, uint256 worker, uint256 signers, bool isHalved)
        external
    {
        id = job(id);
        proved = proved % 4 == 0 ? job(proved / 4) : id;
        worker %= ACCOUNTS + 1;
        address account = worker == ACCOUNTS ? address(0) : _accounts[worker];
        bytes memory call = settling(id, proved, account, signers % 8, isHalved);
        address currency = book.jobOf(id).token;
        uint256 before = earnedBy(account, currency);
        if (!attemptPaying(call)) return;
        bool isSignedByOne = signers % 8 == 1 || signers % 8 == 2 || signers % 8 == 4;
        if (proved != id || signers % 8 == 0 || isSignedByOne) settledWithoutProof = true;
        if (account == address(0)) return;
        // An odd unit is either's.
        uint256 returned = isHalved ? _promised[id] / 2 + 1 : 0;
        if (earnedBy(account, currency) + returned < before + _promised[id]) underpaid = true;
    }

    function settling(uint256 id, uint256 proved, address account, uint256 signers, bool isHalved)
        private
        view
        returns (bytes memory)
    {
        string memory outcome = isHalved ? halved(account) : confirmed(account);
        Proof memory proof = proofFor(proved, account == address(0) ? refunded() : outcome);
        proof.signatures = "";
        for (uint256 i = 0; i < 3; ++i) {
            if ((signers >> i) & 1 == 0) continue;
            proof.signatures =
                bytes.concat(proof.signatures, sign(i, checkpointDigest(proof.checkpoint)));
        }
        return abi.encodeCall(
            book.settle,
            (id, account, proof.held, proof.path, proof.checkpoint, signers, proof.signatures)
        );
    }

    function doExpire(uint256 id) external {
        id = job(id);
        bool isEarly = block.timestamp <= book.jobOf(id).expiresAt;
        bool done = attemptPaying(abi.encodeCall(book.expire, (id)));
        if (done && isEarly) expiredEarly = true;
    }

    function doCancel(uint256 id) external {
        attempt(CREATOR, address(book), 0, abi.encodeCall(book.cancelJob, (job(id))));
    }

    function doClaim(uint256 currency, uint256 account) external {
        address claimed = currencies[currency % currencies.length];
        uint256 before = balanceOf(claimed, address(book));
        bytes memory call = abi.encodeWithSignature(
            "claim(address,address)", claimed, _accounts[account % ACCOUNTS]
        );
        attempt(STRANGER, address(book), 0, call);
        paidOut[claimed] += before - balanceOf(claimed, address(book));
    }

    function doWait(uint256 time) external {
        vm.warp(block.timestamp + bound(time, 1, 20 days));
    }

    /// @dev Coins go at once to whoever takes them.
    function attemptPaying(bytes memory call) private returns (bool done) {
        uint256 held = address(book).balance;
        done = attempt(STRANGER, address(book), 0, call);
        paidOut[address(0)] += held - address(book).balance;
    }

    /// @notice What the contract says it owes in a currency.
    function owed(address currency) external view returns (uint256 sum) {
        for (uint256 id = 1; id <= book.jobCount(); ++id) {
            Job memory known = book.jobOf(id);
            if (known.token == currency) sum += known.escrow;
        }
        for (uint256 i = 0; i < ACCOUNTS; ++i) {
            sum += book.creditOf(currency, _accounts[i]);
        }
    }

    function attempt(address caller, address to, uint256 value, bytes memory call)
        private
        returns (bool done)
    {
        vm.prank(caller);
        (done,) = to.call{value: value}(call);
    }

    /// @dev One of them, or the one after the last.
    function job(uint256 seed) private view returns (uint256) {
        return 1 + seed % (book.jobCount() + 1);
    }
}
