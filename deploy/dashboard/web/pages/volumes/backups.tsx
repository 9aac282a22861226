// The backups of a volume, each with the button that restores it.

import type { VNode } from "preact";
import { capitalize } from "../../../../../proto/base/text.ts";
import { printDecimalBytes } from "../../../../../proto/base/units.ts";
import type { BackupRow, VolumeRow } from "../../../api/volumes.ts";
import { ActionButton } from "../../actions/button.tsx";
import { useView } from "../../connection/calls.ts";
import { useDenial } from "../../permissions.ts";
import { Card } from "../../ui/layout.tsx";
import { Empty, Loaded } from "../../ui/states.tsx";
import { Badge } from "../../ui/status.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { timeText } from "../../ui/time.tsx";
import { Warnings } from "../resources/lists.tsx";
import { RestoreForm } from "./forms.tsx";

interface BackupsProps {
  readonly name: string;
  /** Undefined if no node has it. */
  readonly volume: VolumeRow | undefined;
}

const COLUMNS: readonly Column<BackupRow>[] = [
  { title: "Created", cell: ({ createdAtMs }) => timeText(createdAtMs) },
  { title: "ID", cell: ({ shortId }) => <code>{shortId}</code> },
  {
    title: "Size",
    class: "nowrap",
    cell: ({ flaw, sizeBytes }) => (flaw === "" ? printDecimalBytes(sizeBytes) : <Badge tone="warning" label={flaw} />),
  },
  { title: "Node", cell: ({ node }) => node },
  { title: "Destination", cell: ({ destination }) => destination },
];

export function Backups(props: BackupsProps): VNode {
  const denial = useDenial("volume-restore", props.volume?.stack);
  return denial === undefined ? (
    <Listing {...props} />
  ) : (
    <Note text={`You cannot list or restore these backups. ${denial}`} />
  );
}

function Note({ text }: { readonly text: string }): VNode {
  return (
    <Card title="Backups">
      <p class="muted">{text}</p>
    </Card>
  );
}

function Listing({ name, volume }: BackupsProps): VNode {
  const view = useView("volumeBackups", { name });
  if (view.error?.code === "NotFound" || view.error?.code === "PermissionDenied")
    return <Note text={`${capitalize(view.error.message)}.`} />;
  const restore: Column<BackupRow> = {
    title: "Action",
    class: "number",
    cell: (backup) => (
      <ActionButton
        kind="volume-restore"
        class="small"
        title={`Restore ${name}`}
        confirm="Restore"
        form={(frame) => <RestoreForm name={name} volume={volume} backup={backup} frame={frame} />}
      />
    ),
  };
  return (
    <Loaded view={view}>
      {({ backups, warnings }) => (
        <>
          <Warnings texts={warnings} />
          <Card title="Backups" isFlush>
            <Table
              label="Backups"
              columns={[...COLUMNS, restore]}
              rows={backups}
              keyOf={({ destination, id }) => `${destination} ${id}`}
              empty={<Empty icon="volume" title="No backups found" />}
            />
          </Card>
        </>
      )}
    </Loaded>
  );
}
