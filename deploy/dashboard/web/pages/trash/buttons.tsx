// The buttons of a row of the trash, and the form that chooses the name to restore to.

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { TrashedRow } from "../../../api/trash.ts";
import { ActionButton } from "../../actions/button.tsx";
import { Field } from "../../actions/field.tsx";
import type { Frame } from "../../actions/form.tsx";
import { useDenial } from "../../permissions.ts";

export function TrashButtons({ row }: { readonly row: TrashedRow }): VNode {
  const { id, kind, stack, subject } = row;
  const mayPurge = useDenial("trash-purge") === undefined;
  const restore = { stack, title: `Restore ${subject}`, confirm: "Restore" };
  return (
    <>
      {kind === "volume" || kind === "replaced" ? (
        <ActionButton {...restore} kind="trash-restore" form={(frame) => <NameForm row={row} frame={frame} />} />
      ) : (
        <ActionButton
          {...restore}
          action={kind === "stack" ? { kind: "trash-restore-stack", id } : { kind: "trash-restore", id, as: "" }}
        />
      )}{" "}
      {mayPurge && <ActionButton title={`Purge ${subject}`} confirm="Purge" action={{ kind: "trash-purge", id }} />}
    </>
  );
}

function NameForm({ frame, row: { id, kind, name } }: { readonly row: TrashedRow; readonly frame: Frame }): VNode {
  // The volume whose data was replaced usually still has the name.
  const [typed, setTyped] = useState(kind === "replaced" ? `${name}-restored` : name);
  const as = typed.trim();
  return frame(
    <Field label="Name" hint="No other volume may have it." value={typed} onInput={setTyped} isRequired />,
    as === "" ? undefined : { kind: "trash-restore", id, as: as === name ? "" : as },
  );
}
