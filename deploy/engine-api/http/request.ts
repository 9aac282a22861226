// A request as routes see it.

import type { CallContext } from "../../../proto/rpc/caller.ts";
import type { Fields } from "../../docker/fields.ts";
import type { Query } from "./query.ts";

/** Its signal aborts when the client goes away, the daemon stops, or the answer is complete. */
export interface ApiRequest extends CallContext {
  /** What follows "1." in the version that the client speaks: 24 to 51. */
  readonly version: number;
  /** What `{ref}` of the route stands for. */
  readonly ref: string;
  readonly query: Query;
  /** Empty where it is absent. */
  header(name: string): string;
  /** As it comes, without a bound: archives. */
  readonly body: AsyncIterable<Uint8Array>;
  /** The body as a JSON object; no body is an empty one. Once. */
  json(): Promise<Fields>;
}
