// Registers the workers that record the election and ship events to Redis.

import { type ShipOptions, shipEvents } from "./ship.ts";
import type { Store } from "../../persistence/store/store.ts";
import type { RecordSink } from "../../../proto/model/redis/sink.ts";
import type { Worker } from "../../mechanisms/registration/feature.ts";
import { recordElection } from "./election.ts";

interface Deps extends Omit<ShipOptions, "redis"> {
  readonly store: Store;
  readonly redis?: RecordSink | undefined;
  readonly leaderId: string;
  readonly term: number;
}

export function workers(deps: Deps): readonly Worker[] {
  const { leaderId, redis, term } = deps;
  const election: Worker = (signal) => recordElection(deps, { nodeId: leaderId, term }, signal);
  return redis === undefined ? [election] : [election, (signal) => shipEvents({ ...deps, redis }, signal)];
}
