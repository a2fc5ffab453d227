// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {ClusterTest} from "../support/ClusterTest.sol";

/// @notice Edits the allow-lists and records grants at random, and keeps a model of each list. The
/// entries are the numbers below `ENTRY_COUNT`, and a model has one bit for each.
contract ListHandler is ClusterTest {
    uint256 public constant ENTRY_COUNT = 5;

    uint256 public composeHashes;
    uint256 public devices;
    uint256 public osImages;
    uint256 public grants;

    constructor() {
        startCluster(1);
    }

    function contractUnderTest() external view returns (address) {
        return address(nft);
    }

    function doComposeHash(uint256 entry, bool isAllowed) external {
        entry %= ENTRY_COUNT;
        vm.prank(OWNER);
        (isAllowed ? nft.addComposeHash : nft.removeComposeHash)(bytes32(entry));
        composeHashes = withBit(composeHashes, entry, isAllowed);
    }

    function doDevice(uint256 entry, bool isAllowed) external {
        entry %= ENTRY_COUNT;
        vm.prank(OWNER);
        (isAllowed ? nft.addDevice : nft.removeDevice)(bytes32(entry));
        devices = withBit(devices, entry, isAllowed);
    }

    function doOsImage(uint256 entry, bool isAllowed) external {
        entry %= ENTRY_COUNT;
        uint256 changed = withBit(osImages, entry, isAllowed);
        if (osImages != 0 && changed == 0) vm.expectRevert();
        else osImages = changed;
        vm.prank(OWNER);
        (isAllowed ? nft.addOsImageHash : nft.removeOsImageHash)(bytes32(entry));
    }

    function doRecordGrant(uint256 entry, bool isMember) external {
        entry %= ENTRY_COUNT;
        uint256 changed = withBit(grants, entry, true);
        address caller = isMember ? wallets(0) : OWNER;
        if (!isMember || changed == grants) vm.expectRevert();
        else grants = changed;
        vm.prank(caller);
        nft.recordPrivateGrant(address(this), bytes32(entry));
    }

    function withBit(uint256 model, uint256 entry, bool isSet) private pure returns (uint256) {
        return isSet ? model | 2 ** entry : model & ~(2 ** entry);
    }
}
