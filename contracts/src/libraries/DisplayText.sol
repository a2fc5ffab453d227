// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

/// @title Makes arbitrary bytes safe to show in JSON and SVG
library DisplayText {
    /// @notice Replaces control characters and invalid UTF-8 with question marks, one for each
    /// byte. A single such byte would make a whole XML document invalid.
    function printable(string memory text) internal pure returns (string memory) {
        bytes memory output = bytes.concat(bytes(text));
        uint256 position = 0;
        while (position < output.length) {
            uint256 length = _printableLength(output, position);
            if (length == 0) output[position++] = "?";
            position += length;
        }
        return string(output);
    }

    /// @notice Escapes printable text for the content of an XML element, but not for an attribute.
    function escapeXml(string memory text) internal pure returns (string memory) {
        bytes memory output;
        for (uint256 i = 0; i < bytes(text).length; ++i) {
            bytes1 character = bytes(text)[i];
            bytes memory escaped = bytes.concat(character);
            if (character == "&") escaped = "&amp;";
            else if (character == "<") escaped = "&lt;";
            else if (character == ">") escaped = "&gt;";
            output = bytes.concat(output, escaped);
        }
        return string(output);
    }

    /// @dev The length in bytes of the character at `position` (RFC 3629), or 0 if it is malformed,
    /// a control character, or not allowed in XML.
    function _printableLength(bytes memory text, uint256 position) private pure returns (uint256) {
        uint256 lead = uint8(text[position]);
        if (lead < 0xc0 || lead > 0xf4) return lead >= 0x20 && lead < 0x7f ? 1 : 0;

        // `least` excludes overlong forms, and the control characters from 0x80 to 0x9f.
        (uint256 length, uint256 least) = (2, 0xa0);
        if (lead >= 0xf0) (length, least) = (4, 0x10000);
        else if (lead >= 0xe0) (length, least) = (3, 0x800);
        if (position + length > text.length) return 0;

        uint256 code = lead & (uint256(0x7f) >> length);
        for (uint256 i = 1; i < length; ++i) {
            uint256 next = uint8(text[position + i]);
            if (next >> 6 != 2) return 0;
            code = (code << 6) | (next & 0x3f);
        }
        bool isSurrogate = code >= 0xd800 && code <= 0xdfff;
        bool isAllowed = code >= least && code <= 0x10ffff && code != 0xfffe && code != 0xffff;
        return isAllowed && !isSurrogate ? length : 0;
    }
}
