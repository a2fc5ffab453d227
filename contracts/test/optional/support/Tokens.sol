// SPDX-License-Identifier: Apache-2.0
pragma solidity 0.8.39;

import {ERC20} from "@openzeppelin/contracts/token/ERC20/ERC20.sol";
import {IJobBook, JobSpec} from "../../../src/optional/jobs/IJobBook.sol";

enum Oddity {
    None,
    /// Keeps a tenth of what is moved.
    TakesFee,
    /// Moves it, and answers nothing.
    AnswersNothing,
    /// Moves nothing, and answers false.
    AnswersFalse,
    /// Moves nothing, and answers true.
    Lies,
    /// Tells sender and receiver before it moves anything, and again afterwards, as ERC-777 does.
    CallsBack,
    /// Takes a hundredth more from the sender.
    ChargesSender
}

interface ITokenHolder {
    function moved(address token) external;
}

contract OddToken is ERC20 {
    Oddity public oddity;

    constructor(Oddity oddity_) ERC20("Odd", "ODD") {
        oddity = oddity_;
    }

    function mint(address to, uint256 amount) external {
        _mint(to, amount);
    }

    function burn(address from, uint256 amount) external {
        _burn(from, amount);
    }

    /// @dev Tokens change: some have a fee that can be switched on.
    function become(Oddity oddity_) external {
        oddity = oddity_;
    }

    function transfer(address to, uint256 amount) public override returns (bool) {
        return move(msg.sender, to, amount);
    }

    function transferFrom(address from, address to, uint256 amount)
        public
        override
        returns (bool)
    {
        _spendAllowance(from, msg.sender, amount);
        return move(from, to, amount);
    }

    function move(address from, address to, uint256 amount) private returns (bool) {
        if (oddity == Oddity.AnswersFalse) return false;
        if (oddity == Oddity.Lies) return true;
        if (oddity == Oddity.CallsBack) tell(from, to);
        _transfer(from, to, amount);
        if (oddity == Oddity.TakesFee) _burn(to, amount / 10);
        if (oddity == Oddity.ChargesSender) _burn(from, amount / 100);
        if (oddity == Oddity.CallsBack) tell(from, to);
        if (oddity == Oddity.AnswersNothing) {
            assembly ("memory-safe") {
                return(0, 0)
            }
        }
        return true;
    }

    function tell(address from, address to) private {
        if (from.code.length > 0 && from != msg.sender) ITokenHolder(from).moved(address(this));
        if (to.code.length > 0 && to != msg.sender) ITokenHolder(to).moved(address(this));
    }
}

/// @notice Tries, whenever it hears of money, to have it counted or paid once more.
contract Greedy is ITokenHolder {
    IJobBook private immutable BOOK;
    uint256 public attempts;
    uint256 public successes;

    constructor(IJobBook book) {
        BOOK = book;
    }

    function create(JobSpec calldata spec) external payable returns (uint256) {
        if (spec.token != address(0)) {
            ERC20(spec.token).approve(address(BOOK), type(uint256).max);
        }
        return BOOK.createJob{value: msg.value}(spec);
    }

    function moved(address token) external {
        again(token);
    }

    receive() external payable {
        again(address(0));
    }

    function again(address token) private {
        JobSpec memory spec;
        spec.token = token;
        spec.reward = 1;
        spec.deadline = uint64(block.timestamp + 1);
        attempt(abi.encodeCall(BOOK.createJob, (spec)), token == address(0) ? 1 : 0);
        attempt(abi.encodeWithSignature("claim(address)", token), 0);
        attempt(abi.encodeWithSignature("claim(address,address)", token, address(this)), 0);
    }

    function attempt(bytes memory call, uint256 value) private {
        ++attempts;
        (bool done,) = address(BOOK).call{value: value}(call);
        if (done) ++successes;
    }
}

/// @notice Takes no coins.
contract Refusing {}
