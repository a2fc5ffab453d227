// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {
    ClusterGovernor,
    GovernorTerms
} from "../../../src/optional/governance/ClusterGovernor.sol";
import {ClusterParams} from "../../../src/optional/governance/ClusterParams.sol";
import {ClusterStaking} from "../../../src/optional/governance/ClusterStaking.sol";
import {ClusterTimelock} from "../../../src/optional/governance/ClusterTimelock.sol";
import {ClusterToken} from "../../../src/optional/governance/ClusterToken.sol";
import {NamedParameter, Parameter} from "../../../src/optional/governance/IClusterParams.sol";
import {ClusterTest} from "../../support/ClusterTest.sol";

/// @dev Importing the contract itself would send all tests through the IR pipeline.
interface IGovernance {
    function TIMELOCK() external view returns (ClusterTimelock);
    function STAKING() external view returns (ClusterStaking);
    function GOVERNOR() external view returns (ClusterGovernor);
    function PARAMS() external view returns (ClusterParams);
}

/// @notice All that a governed cluster has, and holders with a stake each: of 1,000 tokens ALICE has 300, BOB 200.
abstract contract GovernanceTest is ClusterTest {
    uint256 internal constant ALICE_KEY = uint256(keccak256("alice"));
    address internal immutable ALICE = vm.addr(ALICE_KEY);
    address internal immutable BOB = vm.addr(uint256(keccak256("bob")));
    address internal immutable GUARDIAN = vm.addr(uint256(keccak256("guardian")));
    uint48 internal constant VOTING_DELAY = 1 days;
    uint32 internal constant VOTING_PERIOD = 5 days;
    uint256 internal constant DELAY = 2 days;

    ClusterToken internal token;
    IGovernance internal governance;
    ClusterTimelock internal timelock;
    ClusterStaking internal staking;
    ClusterGovernor internal governor;
    ClusterParams internal params;

    function setUp() public virtual override {
        super.setUp();
        // By their artefacts: together they are more than a test may have.
        token = ClusterToken(
            vm.deployCode("ClusterToken.sol", abi.encode("Cluster", "CLU", OWNER, 1000 ether))
        );
        NamedParameter[] memory parameters = new NamedParameter[](1);
        parameters[0] = NamedParameter("SUSPECT_AFTER_MS", Parameter(1000, 300, 60_000));
        GovernorTerms memory terms =
            GovernorTerms(VOTING_DELAY, VOTING_PERIOD, 10 ether, 20, GUARDIAN);
        governance = IGovernance(
            vm.deployCode("ClusterGovernance.sol", abi.encode(token, DELAY, terms, parameters))
        );
        timelock = governance.TIMELOCK();
        staking = governance.STAKING();
        governor = governance.GOVERNOR();
        params = governance.PARAMS();
        stakeAs(ALICE, 300 ether);
        stakeAs(BOB, 200 ether);
        skip(1);
    }

    function stakeAs(address account, uint256 amount) internal {
        vm.prank(OWNER);
        // forge-lint: disable-next-line(erc20-unchecked-transfer)
        token.transfer(account, amount);
        vm.startPrank(account);
        token.approve(address(staking), amount);
        staking.stake(amount);
        vm.stopPrank();
    }

    function skip(uint256 time) internal {
        vm.warp(vm.getBlockTimestamp() + time);
    }
}
