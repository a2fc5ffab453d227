// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {ClusterTest} from "./support/ClusterTest.sol";

contract MembershipViewsTest is ClusterTest {
    function test_anUnknownFunctionRevertsWithoutData() public {
        (bool success, bytes memory output) = address(nft).call(abi.encodeWithSignature("term()"));
        assertFalse(success);
        assertEq(output, "");
    }

    function test_theContractRefusesCoins() public {
        (bool success,) = address(nft).call{value: 1}("");
        assertFalse(success);
    }

    function test_theViewsCannotWriteWhateverTheirCode() public {
        address views = vm.computeCreateAddress(address(nft), 1);
        bytes memory call = abi.encodeCall(nft.totalMinted, ());
        // SLOAD of slot 0, then SSTORE of 1 in slot 0.
        vm.etch(views, hex"5f5400");
        (bool hasRead, bytes memory output) = address(nft).call(call);
        assertTrue(hasRead && output.length == 0);
        vm.etch(views, hex"60015f5500");
        (bool hasWritten,) = address(nft).call{gas: 100_000}(call);
        assertFalse(hasWritten);
    }

    function test_eip712Domain_namesTheMembershipContract() public view {
        (bytes1 fields, string memory name, string memory version, uint256 chainId, address to,,) =
            nft.eip712Domain();
        assertEq(fields, bytes1(0x0f));
        assertEq(name, "DstackMembershipNFT");
        assertEq(version, vm.toString(nft.VERSION()));
        assertEq(chainId, block.chainid);
        assertEq(to, address(nft));
    }

    function test_currentLeader_isZeroBeforeMandateOne() public {
        mintAndRegister(0);
        assertEq(nft.currentLeader(), address(0));
    }

    function test_theCountersViewsFollowTheRoster() public {
        startCluster(5);
        mintAndRegister(5);
        removeNode(1);
        vm.prank(wallets(0));
        nft.handOver(2, 3);

        assertEq(nft.currentLeader(), wallets(3));
        assertEq(nft.totalActiveNodes(), 4);
        assertEq(nft.requiredVotes(), 3);
        bytes32[] memory instances = nft.getActiveInstances();
        assertEq(instances.length, 4);
        for (uint256 i = 0; i < 4; ++i) {
            assertEq(instances[i], bytes32(instanceOf(i == 0 ? 0 : i + 1)));
        }
    }
}
