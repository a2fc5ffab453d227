// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {IERC20} from "@openzeppelin/contracts/token/ERC20/IERC20.sol";
import {JobSpec} from "../../../src/optional/jobs/IJobBook.sol";
import {ClusterStaking} from "../../../src/optional/governance/ClusterStaking.sol";
import {ClusterToken} from "../../../src/optional/governance/ClusterToken.sol";
import {JobBook} from "../../../src/optional/jobs/JobBook.sol";
import {StateProofTest} from "../../support/StateProofTest.sol";
import {Dstack} from "../../support/Dstack.sol";
import {Oddity, OddToken} from "./Tokens.sol";

/// @notice A job book of a cluster with three members, and what these would prove of a job.
abstract contract JobBookTest is StateProofTest {
    address internal immutable CREATOR = vm.addr(uint256(keccak256("creator")));
    /// With letters in it, whose case counts.
    address internal immutable WORKER = vm.addr(uint256(keccak256("worker")));
    JobBook internal book;
    OddToken internal token;

    function setUp() public virtual override {
        super.setUp();
        book = JobBook(vm.deployCode("JobBook.sol", abi.encode(verifier)));
        token = newToken(Oddity.None);
        token.mint(CREATOR, 1000 ether);
        vm.deal(CREATOR, 1000 ether);
        vm.prank(CREATOR);
        token.approve(address(book), type(uint256).max);
    }

    /// @dev By its artefact: what is made by `new` is part of each test's own code.
    function newToken(Oddity oddity) internal returns (OddToken) {
        return OddToken(vm.deployCode("Tokens.sol:OddToken", abi.encode(oddity)));
    }

    function specIn(address currency) internal view returns (JobSpec memory) {
        return JobSpec({
            token: currency,
            reward: 1 ether,
            deadline: uint64(block.timestamp + 1 hours),
            reviewSeconds: 1 hours,
            minReputation: 600,
            provider: address(0),
            descriptionHash: keccak256("description"),
            inputCid: "bafkreigh2akiscaildcqabsyg3dfr6chu3fgpregiymsck7e7aqa4s52zy"
        });
    }

    /// @notice By CREATOR, for one ether or as much of a token.
    function create(address currency) internal returns (uint256) {
        return createAs(specIn(currency));
    }

    function createAs(JobSpec memory spec) internal returns (uint256) {
        vm.prank(CREATOR);
        return book.createJob{value: spec.token == address(0) ? spec.reward : 0}(spec);
    }

    /// @dev In which a stranger has staked.
    function newStaking() internal returns (ClusterStaking staking) {
        bytes memory its = abi.encode("Cluster", "CLU", STRANGER, 10 ether);
        ClusterToken votes = ClusterToken(vm.deployCode("ClusterToken.sol", its));
        its = abi.encode(votes, OWNER);
        staking = ClusterStaking(payable(vm.deployCode("ClusterStaking.sol", its)));
        vm.startPrank(STRANGER);
        votes.approve(address(staking), 10 ether);
        staking.stake(10 ether);
        vm.stopPrank();
    }

    function confirmed(address worker) internal pure returns (string memory) {
        return string.concat(
            '{"outcome":"confirmed","worker":"0x', Dstack.hexOf(abi.encodePacked(worker)), '"}'
        );
    }

    function halved(address worker) internal pure returns (string memory) {
        return string.concat(
            '{"outcome":"halved","worker":"0x', Dstack.hexOf(abi.encodePacked(worker)), '"}'
        );
    }

    function refunded() internal pure returns (string memory) {
        return '{"outcome":"refunded"}';
    }

    function keyFor(address book_, uint256 id, bytes32 funding)
        internal
        pure
        returns (string memory)
    {
        return string.concat(
            "dstack-cluster/jobs/settlements/0x",
            Dstack.hexOf(abi.encodePacked(book_)),
            "/",
            vm.toString(id),
            "/",
            vm.toString(funding)
        );
    }

    /// @notice Signed by all three members.
    function proofFor(uint256 id, string memory outcome) internal view returns (Proof memory) {
        return proofThat(keyFor(address(book), id, book.jobOf(id).funding), outcome);
    }

    function settle(uint256 id, address worker, Proof memory proof) internal {
        vm.prank(STRANGER);
        book.settle(
            id, worker, proof.held, proof.path, proof.checkpoint, proof.signers, proof.signatures
        );
    }

    /// @notice What an account was paid, and what it can still claim.
    function earnedBy(address account, address currency) internal view returns (uint256) {
        return balanceOf(currency, account) + book.creditOf(currency, account);
    }

    function balanceOf(address currency, address account) internal view returns (uint256) {
        return currency == address(0) ? account.balance : IERC20(currency).balanceOf(account);
    }
}
