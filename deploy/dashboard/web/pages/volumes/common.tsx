// What the list of volumes and the page of one volume share.

import type { VNode } from "preact";
import { printDecimalBytes } from "../../../../../proto/base/units.ts";
import type { CopyRow, VolumeRow } from "../../../api/volumes.ts";
import { Link } from "../../router.tsx";
import { Card, Page } from "../../ui/layout.tsx";
import { Empty } from "../../ui/states.tsx";
import { Badge } from "../../ui/status.tsx";
import { Time } from "../../ui/time.tsx";
import type { Request } from "../resources/request.ts";

export type Sizes = Request<"volumeSizes">;

export function currentOf({ copies }: VolumeRow): readonly CopyRow[] {
  return copies.filter(({ isCurrent }) => isCurrent);
}

export function MeasureButton({ isRunning, run }: Sizes): VNode {
  return (
    <button type="button" aria-disabled={isRunning} onClick={() => isRunning || run({})}>
      {isRunning ? "Measuring…" : "Measure sizes"}
    </button>
  );
}

/** Undefined unless all the copies were measured. */
export function measuredSize({ value }: Sizes, name: string, copies: readonly CopyRow[]): string | undefined {
  const bytes = copies.flatMap(({ nodeId }) => value?.bytes[`${nodeId}.${name}`] ?? []);
  return bytes.length > 0 && bytes.length === copies.length
    ? printDecimalBytes(bytes.reduce((a, b) => a + b))
    : undefined;
}

export function Size({ sizes, volume }: { readonly volume: VolumeRow; readonly sizes: Sizes }): VNode {
  const { backup, isSeparate, name } = volume;
  const measured = measuredSize(sizes, name, currentOf(volume).slice(0, isSeparate ? undefined : 1));
  if (measured !== undefined) return <>{measured}</>;
  if (isSeparate || backup === undefined || backup.atMs === 0) return <span class="muted">Not measured</span>;
  return (
    <>
      {printDecimalBytes(backup.sizeBytes)} <span class="muted">at backup</span>
    </>
  );
}

export function LastBackup({ backup }: VolumeRow): VNode {
  if (backup === undefined) return <span class="muted">Not managed here</span>;
  return (
    <>
      <Time atMs={backup.atMs} /> {["warning", "error"].includes(backup.status.tone) && <Badge {...backup.status} />}
    </>
  );
}

export function PastVolumes(): VNode {
  return (
    <Page title="Volumes">
      <Card>
        <Empty icon="volume" title="Volumes are only known for the present">
          The <Link to="/timeline?type=volume_copy">timeline</Link> shows when copies were created, moved or lost.
        </Empty>
      </Card>
    </Page>
  );
}
