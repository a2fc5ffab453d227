/** After an upgrade in place, a running `start --faults` of 0.2.0 preloads this path into each node that it restarts. */
import "../../local/network/clockPreload.ts";
