// The cluster API as one interface, used by gRPC, by the daemon in process and by tests. It has one method per RPC of
// proto/control.proto, with plain values and async iterables. Every failure is a SwarmError.

import type { ControlService } from "../../../proto/gen/control.ts";
import type { Handlers } from "../../../proto/rpc/methods.ts";

/** Each method takes the request (a stream of them for exec) and `{ signal, caller }`. */
export type ClusterControl = Handlers<ControlService>;
