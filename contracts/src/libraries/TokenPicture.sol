// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {Math} from "@openzeppelin/contracts/utils/math/Math.sol";
import {Strings} from "@openzeppelin/contracts/utils/Strings.sol";
import {TokenStanding} from "../interfaces/MembershipTypes.sol";
import {DisplayText} from "./DisplayText.sol";

/// @title Draws a membership token as SVG
/// @notice The picture shows the node as a cube inside a ring. The cube's colour and pattern come
/// from the contract's address and the token's id, so they never change. Each standing has its own
/// shape and label, so that none is told by colour alone.
library TokenPicture {
    using Strings for uint256;

    struct Subject {
        address membership;
        uint256 tokenId;
        /// Printable, not empty and not escaped.
        string name;
        TokenStanding standing;
        string label;
    }

    /// @dev The parts of the picture that depend on the standing.
    struct Style {
        string label;
        string colour;
        /// The ring's `stroke-dasharray`, in degrees.
        string dashes;
        /// The `fill-opacity` of the cube and its glow.
        string light;
    }

    /// @dev Each face of the cube has this many rows and columns.
    uint256 private constant CELLS = 7;

    function draw(Subject memory subject, string memory caption)
        internal
        pure
        returns (string memory)
    {
        uint256 seed = uint256(keccak256(abi.encode(subject.membership, subject.tokenId)));
        Style memory style = styleOf(subject.standing);
        return string.concat(
            "<svg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 500 500' text-anchor='middle' "
            "font-family='ui-monospace,Menlo,Consolas,monospace'>",
            _definitions(seed, subject.standing),
            _emblem(style, subject.standing),
            _labels(subject, style, caption),
            "</svg>"
        );
    }

    function styleOf(TokenStanding standing) internal pure returns (Style memory) {
        if (standing == TokenStanding.Unused) return Style("Unused", "#9aa7bd", ".4 5.6", ".08");
        if (standing == TokenStanding.Pending) return Style("Pending", "#fcd34d", "9 6", ".4");
        if (standing == TokenStanding.Active) return Style("Active", "#5eeaa5", "none", "1");
        if (standing == TokenStanding.Departing) {
            return Style("Departing", "#fb923c", "235 70", ".7");
        }
        return Style("Revoked", "#ff6b6b", "none", ".35");
    }

    /// @dev Defines the gradient `paint`, the `glow`, and one `face` of the cube.
    function _definitions(uint256 seed, TokenStanding standing)
        private
        pure
        returns (string memory)
    {
        uint256 hue = (seed >> 128) % 360;
        string memory rest = standing == TokenStanding.Revoked ? ",0%,66%)'" : ",95%,66%)'";
        string memory stop = string.concat("<stop stop-color='hsl(", hue.toString(), rest);
        string memory gradients = string.concat(
            "<defs><linearGradient id='paint' y2='1'>",
            stop,
            "/><stop offset='1' stop-color='hsl(",
            ((hue + 70) % 360).toString(),
            rest,
            "/></linearGradient><radialGradient id='glow'>",
            stop
        );
        return string.concat(
            gradients,
            " stop-opacity='.5'/><stop offset='1' stop-color='#0a0e1a' stop-opacity='0'/>"
            "</radialGradient><g id='face' fill='url(#paint)'>"
            "<path d='M0 0h7v7H0z' fill='#0a0e1a' fill-opacity='1'/>"
            "<path d='M0 0h7v7H0z' opacity='.22'/><path d='",
            _pattern(seed),
            "'/><path d='M0 0h7v7H0z' fill='none' stroke='url(#paint)' stroke-width='.09' "
            "stroke-linejoin='round'/></g></defs>"
        );
    }

    /// @dev The lit cells of a face. The pattern is symmetric about the diagonal, so it continues
    /// across the cube's edges.
    function _pattern(uint256 seed) private pure returns (string memory path) {
        for (uint256 x = 0; x < CELLS; ++x) {
            for (uint256 y = 0; y < CELLS; ++y) {
                if ((seed >> (Math.min(x, y) * CELLS + Math.max(x, y))) & 1 == 0) continue;
                path = string.concat(
                    path, "M", x.toString(), ".13 ", y.toString(), ".13h.74v.74h-.74z"
                );
            }
        }
    }

    /// @dev A departing node's cube is open, and a revoked one is crossed out.
    function _emblem(Style memory style, TokenStanding standing)
        private
        pure
        returns (string memory)
    {
        string memory ring = string.concat(
            "<rect width='500' height='500' rx='28' fill='#0a0e1a'/>"
            "<g transform='translate(250 200)' fill-opacity='",
            style.light,
            "'><circle r='200' fill='url(#glow)'/><g fill='none' stroke='",
            style.colour,
            "'><circle r='153' pathLength='360' stroke-width='8' stroke-dasharray='.3 2.7' "
            "opacity='.4'/><circle r='140' pathLength='360' stroke-width='4' stroke-dasharray='",
            style.dashes
        );
        return string.concat(
            ring,
            "'/></g><use href='#face' transform='matrix(-13.86 -8 0 16 0 0)' opacity='.8'/>"
            "<use href='#face' transform='matrix(13.86 -8 0 16 0 0)' opacity='.55'/>"
            "<use href='#face' transform='matrix(13.86 -8 -13.86 -8 0 ",
            standing == TokenStanding.Departing ? "-30)'/>" : "0)'/>",
            standing == TokenStanding.Revoked
                ? "<path d='M-99 99 99-99' stroke='#ff6b6b' stroke-width='12'/></g>"
                : "</g>"
        );
    }

    function _labels(Subject memory subject, Style memory style, string memory caption)
        private
        pure
        returns (string memory)
    {
        // A monospaced character is 0.6 times as wide as the font's size.
        uint256 fontSize = Math.min(36, 740 / bytes(subject.name).length);
        string memory name = string.concat(
            "<text x='250' y='404' fill='#f4f7fc' font-weight='700' font-size='",
            fontSize.toString(),
            "'>",
            DisplayText.escapeXml(subject.name),
            "</text><text x='250' y='440' font-size='19' fill='#9aa7bd'><tspan font-weight='700' "
            "fill='"
        );
        string memory standing =
            string.concat(style.colour, "'>", subject.label, "</tspan>", caption, "</text>");
        return string.concat(
            name,
            standing,
            "<text x='250' y='472' font-size='12' fill='#76839a'>",
            Strings.toHexString(subject.membership),
            "</text>"
        );
    }
}
