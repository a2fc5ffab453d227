// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

/// @title The format of endpoints
/// @notice The format is strict, so that all URL parsers agree on the host. A host has lower-case
/// letters, digits, dots and hyphens, and is followed by a port, a path or nothing. At signs and
/// backslashes are refused, because they would change which part is the host.
library Endpoints {
    uint256 internal constant ENDPOINT_BYTES_MAX = 256;

    /// @notice Position of the first forbidden byte, or the length if there is none. All visible
    /// ASCII is allowed, except at sign and backslash.
    function firstForbidden(bytes calldata text) internal pure returns (uint256 position) {
        for (; position < text.length; ++position) {
            if (!_isAllowed(text[position])) break;
        }
    }

    /// @notice Whether the endpoint is http or https and a host, optionally with a port and a path.
    function hasHost(bytes calldata endpoint) internal pure returns (bool) {
        // Converting to `bytes8` takes the first eight bytes, and pads a shorter text.
        uint256 start = bytes8(endpoint) == "https://" ? 8 : 7;
        if (start == 7 && bytes7(endpoint) != "http://") return false;
        uint256 end = start;
        for (; end < endpoint.length; ++end) {
            if (!_isHostByte(endpoint[end])) break;
        }
        if (end == start) return false;
        return end == endpoint.length || endpoint[end] == ":" || endpoint[end] == "/";
    }

    function _isHostByte(bytes1 character) private pure returns (bool) {
        return (character >= "a" && character <= "z") || (character >= "0" && character <= "9")
            || character == "." || character == "-";
    }

    function _isAllowed(bytes1 character) private pure returns (bool) {
        return character > 0x20 && character < 0x7f && character != "@" && character != "\\";
    }
}
