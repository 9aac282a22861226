// The request type that routes receive.

import type { CallContext } from "../../../../proto/rpc/caller.ts";
import type { Fields } from "../../../docker/json/fields.ts";
import type { Peer } from "./peer.ts";
import type { Query } from "./query.ts";

/** The signal aborts when the client disconnects, the daemon stops, or the response is complete. */
export interface ApiRequest extends CallContext {
  readonly peer: Peer;
  /** The client's minor API version, from 24 to 52. */
  readonly version: number;
  /** The value of `{ref}` in the route's path. */
  readonly ref: string;
  readonly query: Query;
  /** Empty if absent. */
  header(name: string): string;
  /** The raw body with no size limit, for archives. */
  readonly body: AsyncIterable<Uint8Array>;
  /** Parses the body as a JSON object. A missing body is an empty object. Call it only once. */
  json(): Promise<Fields>;
}
