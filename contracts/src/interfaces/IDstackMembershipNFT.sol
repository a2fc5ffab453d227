// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {IERC721} from "@openzeppelin/contracts/token/ERC721/IERC721.sol";
import {IAppAuthBasicManagement} from "./IAppAuthBasicManagement.sol";
import {IAppAuthorization} from "./IAppAuthorization.sol";
import {ICheckpointViews} from "./ICheckpointViews.sol";
import {ICheckpoints} from "./ICheckpoints.sol";
import {IColdStarts} from "./IColdStarts.sol";
import {IKmsViews} from "./IKmsViews.sol";
import {IMembershipViews} from "./IMembershipViews.sol";
import {INodeAccess} from "./INodeAccess.sol";
import {IPrivateGrants} from "./IPrivateGrants.sol";
import {IRecoveries} from "./IRecoveries.sol";
import {IRegistrationChecks} from "./IRegistrationChecks.sol";
import {IRegistrationPolicy} from "./IRegistrationPolicy.sol";
import {IRoster} from "./IRoster.sol";
import {IMandates} from "./IMandates.sol";

/// @title The whole membership contract, except for its ownership (Ownable2Step)
interface IDstackMembershipNFT is
    IERC721,
    INodeAccess,
    IRegistrationPolicy,
    IRoster,
    IMandates,
    IColdStarts,
    IPrivateGrants,
    IRecoveries,
    IRegistrationChecks,
    IMembershipViews,
    ICheckpoints,
    ICheckpointViews,
    IKmsViews,
    IAppAuthBasicManagement,
    IAppAuthorization
{
    /// @notice The contract's version, which nodes and commands read first. It is also the version
    /// of the EIP-712 domain. Contracts of version 1 do not have this function.
    function VERSION() external view returns (uint256);

    /// @notice Counts additions that programs for this `VERSION` can ignore. Contracts of revision
    /// 0 do not have this function.
    function REVISION() external view returns (uint256);
}
