// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {IERC721Receiver} from "@openzeppelin/contracts/token/ERC721/IERC721Receiver.sol";
import {IDstackMembershipNFT} from "../../src/interfaces/IDstackMembershipNFT.sol";

/// @notice Passes a token on from within its arrival.
contract PassingReceiver is IERC721Receiver {
    address private immutable NEXT;

    constructor(address next) {
        NEXT = next;
    }

    function onERC721Received(address, address, uint256 tokenId, bytes calldata)
        external
        returns (bytes4)
    {
        IDstackMembershipNFT(msg.sender).transferFrom(address(this), NEXT, tokenId);
        return IERC721Receiver.onERC721Received.selector;
    }
}

/// @notice Takes neither tokens nor money.
contract Refuser {}
