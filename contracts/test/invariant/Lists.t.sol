// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {StdAssertions} from "forge-std/StdAssertions.sol";
import {StdInvariant} from "forge-std/StdInvariant.sol";
import {IDstackMembershipNFT} from "../../src/interfaces/IDstackMembershipNFT.sol";
import {PrivateGrant} from "../../src/interfaces/IPrivateGrants.sol";
import {ListHandler} from "./ListHandler.sol";

/// @notice After any sequence of changes, a list has exactly the entries that a look-up finds.
contract ListInvariants is StdAssertions, StdInvariant {
    ListHandler private handler;
    IDstackMembershipNFT private nft;

    function setUp() public {
        handler = new ListHandler();
        nft = IDstackMembershipNFT(handler.contractUnderTest());
        targetContract(address(handler));
        bytes4[] memory setUpOnly = new bytes4[](1);
        setUpOnly[0] = handler.setUp.selector;
        excludeSelector(FuzzSelector({addr: address(handler), selectors: setUpOnly}));
    }

    function invariant_listsMatchTheirModels() public view {
        (bytes32[] memory hashes, bytes32[] memory devices, bytes32[] memory images) =
            nft.allowLists();
        assertList(hashes, nft.allowedComposeHashes, handler.composeHashes());
        assertList(devices, nft.allowedDeviceIds, handler.devices());
        assertList(images, nft.allowedOsImages, handler.osImages());
        assertEq(nft.osImageCount(), images.length);

        PrivateGrant[] memory grants = nft.privateGrants();
        bytes32[] memory granted = new bytes32[](grants.length);
        for (uint256 i = 0; i < grants.length; ++i) {
            granted[i] = grants[i].composeHash;
        }
        assertList(granted, this.isRecorded, handler.grants());
    }

    function isRecorded(bytes32 composeHash) external view returns (bool) {
        return nft.isGrantRecorded(address(handler), composeHash);
    }

    function assertList(
        bytes32[] memory list,
        function(bytes32) external view returns (bool) lookUp,
        uint256 model
    ) private view {
        uint256 listed = 0;
        for (uint256 i = 0; i < list.length; ++i) {
            uint256 bit = 2 ** uint256(list[i]);
            assertEq(listed & bit, 0, "listed twice");
            listed |= bit;
        }
        assertEq(listed, model);
        for (uint256 entry = 0; entry < handler.ENTRY_COUNT(); ++entry) {
            assertEq(lookUp(bytes32(entry)), (model >> entry) & 1 == 1);
        }
    }
}
