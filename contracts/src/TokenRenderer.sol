// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {Base64} from "@openzeppelin/contracts/utils/Base64.sol";
import {Strings} from "@openzeppelin/contracts/utils/Strings.sol";
import {IMembershipViews} from "./interfaces/IMembershipViews.sol";
import {TokenStanding, TokenView} from "./interfaces/MembershipTypes.sol";
import {DisplayText} from "./libraries/DisplayText.sol";
import {TokenPicture} from "./libraries/TokenPicture.sol";

/// @title Builds the metadata of membership tokens
/// @notice The membership contract creates this contract, which has no state. The metadata does not
/// say who leads, because every change needs an ERC-4906 event, and failover must stay cheap.
contract TokenRenderer {
    using Strings for uint256;

    /// @notice The metadata of one of the caller's tokens, as JSON in a `data:` URI.
    function tokenURI(uint256 tokenId) external view returns (string memory) {
        TokenView memory token = IMembershipViews(msg.sender).tokenOf(tokenId);
        string memory label = TokenPicture.styleOf(token.standing).label;
        if (token.standing == TokenStanding.Unused && IMembershipViews(msg.sender).isVoid(tokenId))
        {
            // A void token is as useless as a revoked one, so only its label differs.
            (token.standing, label) = (TokenStanding.Revoked, "Void");
        }
        string memory name = bytes(token.name).length == 0
            ? string.concat("token-", tokenId.toString())
            : DisplayText.printable(token.name);
        string memory picture = TokenPicture.draw(
            TokenPicture.Subject(msg.sender, tokenId, name, token.standing, label),
            _caption(tokenId, token)
        );
        string memory json = string.concat(
            '{"name":"',
            Strings.escapeJSON(name),
            '","description":"Admits one attested node to a dstack cluster.","attributes":[',
            _attributes(token, label),
            '],"image":"data:image/svg+xml;base64,',
            Base64.encode(bytes(picture)),
            '"}'
        );
        return string.concat("data:application/json;base64,", Base64.encode(bytes(json)));
    }

    function _caption(uint256 tokenId, TokenView memory token)
        private
        pure
        returns (string memory caption)
    {
        caption = string.concat(unicode" · token ", tokenId.toString());
        if (!token.locked) return caption;
        return string.concat(caption, unicode" · slot ", uint256(token.slot).toString());
    }

    function _attributes(TokenView memory token, string memory standing)
        private
        pure
        returns (string memory list)
    {
        list = string.concat('{"trait_type":"Standing","value":"', standing, '"}');
        if (!token.locked) return list;
        string memory slot = uint256(token.slot).toString();
        return string.concat(list, ',{"trait_type":"Slot","value":"', slot, '"}');
    }
}
