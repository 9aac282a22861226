// One volume: its copies, its backups and what is being done with it.

import type { VNode } from "preact";
import { printBytes } from "../../../../../proto/base/units.ts";
import type { VolumeRow } from "../../../api/volumes.ts";
import { ActionButton } from "../../actions/button.tsx";
import { useView } from "../../connection/calls.ts";
import { Link, pathOf, usePastTime } from "../../router.tsx";
import { Card, Page, Properties } from "../../ui/layout.tsx";
import { ErrorNotice, Loaded } from "../../ui/states.tsx";
import { Badge, Notice } from "../../ui/status.tsx";
import { ServiceLinks, Warnings } from "../resources/lists.tsx";
import { useRequest } from "../resources/request.ts";
import { Activity, DESTINATIONS, Last, OPERATIONS, REPLICAS } from "./activity.tsx";
import { Backups } from "./backups.tsx";
import { LastBackup, MeasureButton, PastVolumes, Size, type Sizes } from "./common.tsx";
import { Copies } from "./copies.tsx";
import { BackupForm, FailoverForm, MoveForm } from "./forms.tsx";

const PARENTS = [{ label: "Volumes", to: "/volumes" }];

export function VolumePage({ name }: { readonly name: string }): VNode {
  return usePastTime() === undefined ? <Volume name={name} /> : <PastVolumes />;
}

function Volume({ name }: { readonly name: string }): VNode {
  const view = useView("volume", { name });
  const activity = useView("volumeActivity", { name }).value;
  const sizes = useRequest("volumeSizes");
  const known = view.value?.volumes[0];
  const volume = known?.copies.length === 0 ? undefined : known;
  // The cluster neither moves nor backs up a host path or shared storage.
  const isExternal = name.startsWith("/") || volume?.copies.every(({ status }) => status === "shared") === true;
  return (
    <Page
      title={name}
      parents={PARENTS}
      status={known && <Badge {...known.status} />}
      actions={volume && !isExternal && <Actions {...volume} />}
    >
      <Loaded view={view}>
        {({ warnings }) => (
          <>
            {sizes.error !== undefined && <ErrorNotice error={sizes.error} />}
            <Warnings texts={[...new Set([...warnings, ...(sizes.value?.warnings ?? [])])]} />
            {volume === undefined && <Notice tone="neutral">No node has this volume.</Notice>}
            {volume?.isSeparate === true && (
              <Notice tone="neutral" title="Each node has its own data">
                These volumes share only their name. A backup, restore or move applies to one of them.
              </Notice>
            )}
            {volume && <Summary volume={volume} sizes={sizes} />}
            <Activity title="Moves and restores" columns={OPERATIONS} rows={activity?.operations} />
            {volume && <Copies volume={volume} sizes={sizes} />}
            <Activity title="Replicas" columns={REPLICAS} rows={activity?.replicas} />
            <Activity title="Backup destinations" columns={DESTINATIONS} rows={activity?.destinations} />
            {!isExternal && <Backups name={name} volume={volume} />}
          </>
        )}
      </Loaded>
    </Page>
  );
}

function Summary({ sizes, volume }: { readonly volume: VolumeRow; readonly sizes: Sizes }): VNode {
  const { backup, capacityBytes, failover, services, stack } = volume;
  return (
    <Card title="Summary" actions={<MeasureButton {...sizes} />}>
      <Properties
        items={[
          ["Stack", stack && <Link to={pathOf("stacks", stack)}>{stack}</Link>],
          ["Used by", <ServiceLinks names={services} />],
          ["Size", <Size volume={volume} sizes={sizes} />],
          ["Size limit", capacityBytes > 0 && printBytes(capacityBytes)],
          [
            "Automatic failover",
            failover && (
              <>
                <Badge {...failover.status} /> {failover.detail}
              </>
            ),
          ],
          ["Last backup", <LastBackup {...volume} />],
          ["Last restore test", backup && <Last atMs={backup.testedAtMs} />],
          ["Test details", backup?.testDetail],
        ]}
      />
    </Card>
  );
}

function Actions(volume: VolumeRow): VNode {
  const { copies, name, stack } = volume;
  return (
    <>
      <ActionButton
        kind="volume-backup"
        stack={stack}
        title={`Back up ${name}`}
        confirm="Back up"
        form={(frame) => <BackupForm volume={volume} frame={frame} />}
      />
      <ActionButton
        kind="volume-move"
        title={`Move ${name}`}
        confirm="Move"
        form={(frame) => <MoveForm volume={volume} frame={frame} />}
      />
      {copies.some(({ replicatedAtMs }) => replicatedAtMs > 0) && (
        <ActionButton
          kind="volume-failover"
          title={`Fail over ${name}`}
          confirm="Fail over"
          form={(frame) => <FailoverForm volume={volume} frame={frame} />}
        />
      )}
    </>
  );
}
