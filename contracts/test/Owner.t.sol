// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {KeyProof, Member} from "../src/interfaces/MembershipTypes.sol";
import {ClusterTest} from "./support/ClusterTest.sol";
import {Dstack} from "./support/Dstack.sol";

/// @notice What the contract keeps its owner from, and what it does not.
contract OwnerTest is ClusterTest {
    function test_hasNoCallThatNamesALeaderOrChangesTheRoster() public {
        startCluster(3);
        mintAndRegister(3);
        bytes32 genesis = newestBeginning();
        bytes[5] memory calls = [
            abi.encodeCall(nft.castVote, (1, 2, true)),
            abi.encodeCall(nft.handOver, (1, 2)),
            abi.encodeCall(nft.admit, (1, 3, bootKeyOf(3))),
            abi.encodeCall(nft.remove, (1, 3)),
            abi.encodeCall(nft.coldStart, (1, coldBootKeys("owner's", 3), genesis))
        ];
        for (uint256 i = 0; i < calls.length; ++i) {
            vm.prank(OWNER);
            (bool done,) = address(nft).call(calls[i]);
            assertFalse(done);
        }
    }

    function test_changesNeitherMandateNorRosterByWhatItMayCall() public {
        startCluster(3);
        vm.startPrank(OWNER);
        nft.removeComposeHash(0);
        nft.revoke(1);
        nft.revoke(2);
        nft.revoke(3);
        vm.stopPrank();

        assertMandate(1, 0);
        Member[] memory members = nft.cluster().members;
        assertEq(members.length, 3);
        for (uint256 i = 0; i < members.length; ++i) {
            assertMember(members[i], i);
        }
    }

    /// @notice The limit that the contract states: before mandate 1 nobody has to admit a node, and the
    /// owner says whose signatures vouch for it.
    function test_canMakeUpTheGenesisWithoutAnEnclave() public {
        uint256 ownKey = uint256(keccak256("the owner's own root"));
        vm.prank(OWNER);
        nft.setKmsRoot(vm.addr(ownKey));
        for (uint256 i = 0; i < 3; ++i) {
            uint256 tokenId = mintTo(wallets(i));
            KeyProof memory proof = Dstack.proof(
                ownKey, ownKey, keyOf(i), address(nft), Dstack.purposeOf(instanceOf(i))
            );
            vm.prank(wallets(i));
            nft.register(tokenId, recordOf(i), proof);
        }
        assertMandate(1, 0);
    }
}
