// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {Ownable} from "@openzeppelin/contracts/access/Ownable.sol";
import {ERC721} from "@openzeppelin/contracts/token/ERC721/ERC721.sol";
import {IERC165} from "@openzeppelin/contracts/utils/introspection/IERC165.sol";
import {LowLevelCall} from "@openzeppelin/contracts/utils/LowLevelCall.sol";
import {AppAuthorization} from "./AppAuthorization.sol";
import {ColdStarts} from "./ColdStarts.sol";
import {IAppAuth} from "./interfaces/IAppAuth.sol";
import {IAppAuthBasicManagement} from "./interfaces/IAppAuthBasicManagement.sol";
import {IAppEpochAuth, IAppEpochAuthWithTicket} from "./interfaces/IAppEpochAuth.sol";
import {IERC5192} from "./interfaces/IERC5192.sol";
import {Configuration} from "./interfaces/MembershipTypes.sol";
import {MembershipViews} from "./MembershipViews.sol";
import {PrivateGrants} from "./PrivateGrants.sol";
import {Recoveries} from "./Recoveries.sol";
import {RegistrationPolicy} from "./RegistrationPolicy.sol";
import {RosterState} from "./RosterState.sol";
import {TokenRenderer} from "./TokenRenderer.sol";

/// @title The membership of one cluster
/// @notice The only authority on who is a member and who leads each mandate. dstack's KMS also asks
/// it before it releases the app's keys. It is not upgradeable, so that its rules cannot change
/// after a member has joined.
///
/// SAFETY ASSUMES only that this contract records the beginnings correctly: the rosters of the
/// genesis and of each cold start. The members decide what is committed.
///
/// LIVENESS ASSUMES that a quorum of members is unrevoked and can have its transactions included.
///
/// WHO MAY: a token's holder decides which wallet registers with it. A node registers, changes its
/// endpoints and leaves by itself. A quorum of members can end a mandate, or mark a member for
/// removal. The leader hands over, admits, removes marked members, and makes a cold start after a
/// full outage. The owner mints, keeps the allow-lists, revokes, and permits a cold start without
/// some members. So it can stop members and keep out new ones, but has no call that names a leader
/// or adds a member. Its guardian can only give and withdraw such permits. The owner can also declare
/// a recovery, which ends all memberships at once, and rolls the cluster back to a backup in public.
///
/// THE OWNER IS STILL TRUSTED: it decides which code gets the app's keys. A node's wallet is
/// derived from these keys and a secret on its disk. So allowed code can act as any member whose
/// disk it can read, and can join as a new node. The owner also names the KMS roots that vouch for
/// members, so with a root of its own it could register nodes that run in no enclave.
contract DstackMembershipNFT is AppAuthorization, Recoveries, ColdStarts, PrivateGrants {
    /// @notice Nodes and commands read this first, to know which functions and formats apply. It is
    /// also the version of the EIP-712 domain in which members sign.
    uint256 public constant VERSION = 2;
    /// @notice Counts additions that programs for this `VERSION` can ignore.
    uint256 public constant REVISION = 5;

    bytes4 private constant ERC4906_INTERFACE_ID = 0x49064906;

    address private immutable VIEWS = address(new MembershipViews());
    TokenRenderer private immutable RENDERER = new TokenRenderer();

    constructor(Configuration memory configuration)
        ERC721(configuration.name, configuration.symbol)
        Ownable(configuration.owner)
        RegistrationPolicy(configuration.kmsRoot)
        RosterState(configuration)
    {}

    /// @notice Serves the functions of `MembershipViews`.
    /// @dev The contract first calls itself with a static call, so the delegated code cannot write.
    /// Its only call to itself that is not static is `onERC721Received`, which the views lack.
    fallback(bytes calldata input) external returns (bytes memory) {
        (bool success, bytes memory output) = msg.sender == address(this)
            ? VIEWS.delegatecall(input)
            : address(this).staticcall(input);
        if (!success) LowLevelCall.bubbleRevert(output);
        return output;
    }

    /// @notice The token's name, standing and picture, as JSON in a `data:` URI.
    function tokenURI(uint256 tokenId) public view override returns (string memory) {
        return RENDERER.tokenURI(tokenId);
    }

    /// @inheritdoc IERC165
    function supportsInterface(bytes4 interfaceId)
        public
        view
        override(ERC721, IERC165)
        returns (bool)
    {
        return interfaceId == type(IAppAuth).interfaceId
            || interfaceId == type(IAppEpochAuth).interfaceId
            || interfaceId == type(IAppEpochAuthWithTicket).interfaceId
            || interfaceId == type(IAppAuthBasicManagement).interfaceId
            || interfaceId == ERC4906_INTERFACE_ID || interfaceId == type(IERC5192).interfaceId
            || super.supportsInterface(interfaceId);
    }
}
