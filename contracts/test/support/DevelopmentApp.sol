// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {Ownable} from "@openzeppelin/contracts/access/Ownable.sol";
import {IAppAuth} from "../../src/interfaces/IAppAuth.sol";
import {IAppAuthBasicManagement} from "../../src/interfaces/IAppAuthBasicManagement.sol";

/// @notice A stand-in for the contract that dstack creates for an app, written from its interface. Its
/// address is the app id, and its owner decides which versions of the app may boot. Unlike the real
/// one, it cannot be upgraded, and it allows every machine.
contract DevelopmentApp is IAppAuth, Ownable {
    mapping(bytes32 composeHash => bool allowed) public allowedComposeHashes;

    constructor(address appOwner) Ownable(appOwner) {}

    function addComposeHash(bytes32 composeHash) external onlyOwner {
        allowedComposeHashes[composeHash] = true;
        emit IAppAuthBasicManagement.ComposeHashAdded(composeHash);
    }

    function removeComposeHash(bytes32 composeHash) external onlyOwner {
        delete allowedComposeHashes[composeHash];
        emit IAppAuthBasicManagement.ComposeHashRemoved(composeHash);
    }

    /// @inheritdoc IAppAuth
    function isAppAllowed(AppBootInfo calldata bootInfo)
        external
        view
        returns (bool isAllowed, string memory reason)
    {
        isAllowed = allowedComposeHashes[bootInfo.composeHash];
        reason = isAllowed ? "" : "Compose hash not allowed";
    }
}
