// Combines all of a task's filters, so that the scheduler, plans and `why` agree.

import type { Obstacle } from "../../../proto/model/volume/wait.ts";
import { type Filter, type PlacementRequest, filtersFor } from "../placement/filters.ts";
import type { LoadBook } from "../placement/load-book.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { absentDataFilters } from "./absent-data.ts";
import { failoverRoomFilter } from "./failover/room.ts";
import { type VolumeFilter, volumeFilter } from "./filter.ts";
import { readPathFiltersOfTask } from "./host-paths/read-paths.ts";
import { followingFilters } from "./links/following.ts";

export interface TaskFilters {
  readonly filters: readonly Filter[];
  /** Those that "no suitable node" lists. */
  readonly general: readonly Filter[];
  readonly ofVolumes: VolumeFilter | undefined;
  /** Replaces that message. */
  readonly obstacle: () => Obstacle | undefined;
}

export function taskFilters(tx: ReadTx, book: LoadBook, request: PlacementRequest): TaskFilters {
  const { task } = request;
  const following = followingFilters(tx, task);
  const ofPaths = [...absentDataFilters(tx, task), ...readPathFiltersOfTask(tx, task, following.length > 0)];
  const general = [...filtersFor(request), ...following, ...ofPaths].concat(failoverRoomFilter(tx, task) ?? []);
  const ofVolumes = volumeFilter({ tx, book, task, filters: general });
  const obstacle = (): Obstacle | undefined =>
    following.flatMap((filter) => filter.obstacle() ?? [])[0] ?? ofVolumes?.obstacle();
  return { filters: general.concat(ofVolumes ?? []), general, ofVolumes, obstacle };
}
