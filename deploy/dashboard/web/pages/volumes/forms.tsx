// The forms that back up, restore, move and fail over a volume.

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { BackupRow, VolumeRow } from "../../../api/volumes.ts";
import { Field } from "../../actions/field.tsx";
import type { Frame } from "../../actions/form.tsx";
import { Select, type SelectProps } from "../../actions/select.tsx";
import { useView } from "../../connection/calls.ts";
import { Loaded } from "../../ui/states.tsx";
import { timeText } from "../../ui/time.tsx";
import { currentOf } from "./common.tsx";

interface FormProps {
  readonly volume: VolumeRow;
  readonly frame: Frame;
}

type Choice = readonly [value: string, field: VNode | false];

/** The first option is the default. Without options, the value is empty and there is no field. */
function useChoice(label: string, options: SelectProps["options"]): Choice {
  const [chosen, choose] = useState<string>();
  const [value = ""] = options.find(([each]) => each === chosen) ?? options[0] ?? [];
  return [value, options.length > 0 && <Select label={label} value={value} options={options} onInput={choose} />];
}

/** Asks for a node only if several have their own data. */
function useCopy(label: string, volume: VolumeRow | undefined, preferred = ""): Choice {
  const copies = volume?.isSeparate === true ? currentOf(volume) : [];
  const sorted = copies.toSorted((a, b) => Number(b.node === preferred) - Number(a.node === preferred));
  return useChoice(
    label,
    sorted.map(({ node, nodeId }) => [nodeId, node]),
  );
}

export function BackupForm({ frame, volume }: FormProps): VNode {
  const view = useView("backupDestinations", {});
  const [to, toField] = useChoice("Destination", view.value?.map((name) => [name, name]) ?? []);
  const [node, nodeField] = useCopy("Node", volume);
  const none = (
    <p>
      There is no backup destination. An admin can add one with <code>tsswarm volume destination add</code>.
    </p>
  );
  return frame(
    <>
      {nodeField}
      <Loaded view={view}>{() => (to === "" ? none : toField)}</Loaded>
    </>,
    to === "" ? undefined : { kind: "volume-backup", volume: volume.name, node, to },
  );
}

interface RestoreProps {
  readonly name: string;
  /** Undefined if no node has it. */
  readonly volume: VolumeRow | undefined;
  readonly backup: BackupRow;
  readonly frame: Frame;
}

export function RestoreForm({ backup, frame, name, volume }: RestoreProps): VNode {
  const targets = [
    ["same", "This volume, replacing its data"],
    ["new", "A new volume"],
  ] as const;
  const [target, targetField] = useChoice("Restore to", volume === undefined ? [] : targets);
  const [node, nodeField] = useCopy("Node", volume, backup.node);
  const [typed, setTyped] = useState(volume === undefined ? name : `${name}-restored`);
  const as = target === "same" ? "" : typed.trim();
  const action = {
    kind: "volume-restore",
    volume: name,
    backup: backup.id,
    from: backup.destination,
    node,
    as,
  } as const;
  return frame(
    <>
      <p>
        Backup <code>{backup.shortId}</code> of {timeText(backup.createdAtMs)}
      </p>
      {targetField}
      {target !== "same" && <Field label="Name" value={typed} onInput={setTyped} isRequired />}
      {nodeField}
    </>,
    target === "same" || as !== "" ? action : undefined,
  );
}

export function MoveForm({ frame, volume }: FormProps): VNode {
  const view = useView("nodes", {});
  const [from, fromField] = useCopy("From", volume);
  const free = (view.value ?? []).filter(({ id }) => !currentOf(volume).some(({ nodeId }) => nodeId === id));
  const [node, nodeField] = useChoice(
    "To",
    free.map(({ id, name, status }) => [id, status.tone === "ok" ? name : `${name} (${status.label})`]),
  );
  return frame(
    <>
      {fromField}
      <Loaded view={view}>{() => (node === "" ? <p>There is no other node to move it to.</p> : nodeField)}</Loaded>
    </>,
    node === "" ? undefined : { kind: "volume-move", volume: volume.name, from, node },
  );
}

export function FailoverForm({ frame, volume }: FormProps): VNode {
  const replicas = volume.copies
    .filter(({ replicatedAtMs }) => replicatedAtMs > 0)
    .sort((a, b) => b.replicatedAtMs - a.replicatedAtMs);
  const [node, nodeField] = useChoice(
    "Replica",
    replicas.map((copy) => [copy.nodeId, `${copy.node}, synced ${timeText(copy.replicatedAtMs)}`]),
  );
  const [force, setForce] = useState(false);
  return frame(
    <>
      <p>Fail over if the volume's node is lost. While it works, move the volume instead, which loses nothing.</p>
      {nodeField}
      <label class="action-check">
        <input type="checkbox" checked={force} onChange={(event) => setForce(event.currentTarget.checked)} />
        I have made sure that the old node is off (--force)
      </label>
    </>,
    { kind: "volume-failover", volume: volume.name, node, force },
  );
}
