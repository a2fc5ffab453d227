// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {FormerMember} from "../src/interfaces/IRecoveries.sol";
import {Member} from "../src/interfaces/MembershipTypes.sol";
import {ClusterTest} from "./support/ClusterTest.sol";

/// @notice A recovery after the members have filled all slots with the longest endpoints, and have
/// used up the allowance of cold starts. `setUp` leaves all storage cold.
contract LargestRecoveryTest is ClusterTest {
    function setUp() public override {
        super.setUp();
        vm.pauseGasMetering();
        startCluster(1);
        for (uint256 i = 0; i < 256; ++i) {
            coldStart("boots");
        }
        string memory endpoint = "https://";
        while (bytes(endpoint).length < 256) endpoint = string.concat(endpoint, "longname");
        for (uint256 i = 0; i < 256; ++i) {
            if (i != 0) admitNode(i);
            vm.startPrank(wallets(i));
            nft.update(endpoint);
            nft.updatePeerEndpoint(endpoint);
            nft.leave();
            vm.stopPrank();
        }
        vm.prank(OWNER);
        nft.revoke(1);
        vm.resumeGasMetering();
    }

    function test_fitsIntoATransaction() public {
        declareRecovery(3);
        uint256 gas = vm.lastCallGas().gasTotalUsed;
        emit log_named_uint("gas", gas);
        // Ethereum allows 16.7 million, and a timelock and a governor need some of that.
        assertLe(gas, 12_000_000);
    }

    function test_aNewMemberInheritsNothingFromItsSlot() public {
        recoverWith(256, 1);
        Member memory member = nft.cluster().members[0];
        assertEq(member.slot, 0);
        assertMember(member, 256);
        assertFalse(member.departing || member.revoked);
        (, FormerMember[] memory former) = nft.abandonedCluster(1);
        assertEq(former.length, 256);
        assertEq(former[0].wallet, wallets(0));
    }

    function test_theAllowanceOfColdStartsIsRefilled() public {
        recoverWith(256, 1);
        uint64 mandate = nft.mandate();
        vm.prank(wallets(256));
        nft.coldStart(mandate, coldBootKeys("new boots", 1), 0);
        assertEq(nft.cluster().beginnings.length, 2);
    }
}
