// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {IAppAuth} from "./IAppAuth.sol";

/// @title The check that a KMS with app epochs makes, instead of `isAppAllowed`
/// @dev The structs are dstack's, field by field. Its source has two forms of the request, and the
/// KMS finds out through ERC-165 whether an app knows its form. If not, it calls `isAppAllowed`.
/// @custom:source github.com/Dstack-TEE/dstack, dstack/kms/auth-eth/contracts/IAppEpochAuth.sol
interface IAppEpochAuth {
    /// @dev Unless `isSet`, it stands for the current epoch.
    struct EpochChoice {
        bool isSet;
        uint256 value;
    }

    struct Request {
        IAppAuth.AppBootInfo bootInfo;
        /// Whether the instance asks for keys or for a certificate. Both get the same decision.
        bytes32 operation;
        EpochChoice requestedAppEpoch;
        EpochChoice requestedRootEpoch;
        /// The kind of machine, such as "dstack-tdx".
        string teeVariant;
    }

    /// @dev The KMS's contract fills in the gateway and the root epochs.
    struct Decision {
        bool authorized;
        string rejectionReason;
        string gatewayAppId;
        uint256 currentRootEpoch;
        bytes32 currentRootEpochHash;
        uint256 currentAppEpoch;
        uint256 latestRootEpoch;
        bytes32 latestRootEpochHash;
    }

    /// @notice The epoch for which the KMS derives the app's keys.
    function currentAppEpoch() external view returns (uint256);

    /// @notice Whether the instance may have the app's keys of the requested epoch.
    function authorizeApp(Request calldata request) external view returns (Decision memory);
}

/// @title `IAppEpochAuth` for a KMS that also passes on a launch ticket
interface IAppEpochAuthWithTicket {
    struct RequestWithTicket {
        IAppAuth.AppBootInfo bootInfo;
        bytes32 operation;
        IAppEpochAuth.EpochChoice requestedAppEpoch;
        IAppEpochAuth.EpochChoice requestedRootEpoch;
        string teeVariant;
        /// Ignored.
        bytes32 launchTicketHash;
    }

    function currentAppEpoch() external view returns (uint256);

    function authorizeApp(RequestWithTicket calldata request)
        external
        view
        returns (IAppEpochAuth.Decision memory);
}
