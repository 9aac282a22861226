// A stack's releases, with the forms of a rollback and a promotion.

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { ReleaseRow } from "../../../api/releases.ts";
import { ActionButton } from "../../actions/button.tsx";
import { Field } from "../../actions/field.tsx";
import type { Frame } from "../../actions/form.tsx";
import { useView } from "../../connection/calls.ts";
import { useDenial } from "../../permissions.ts";
import { Link, pathOf } from "../../router.tsx";
import { Card } from "../../ui/layout.tsx";
import { Empty, Loaded } from "../../ui/states.tsx";
import { Badge } from "../../ui/status.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { Time } from "../../ui/time.tsx";

interface FormProps {
  readonly stack: string;
  readonly frame: Frame;
}

export function ReleasesTab({ stack }: { readonly stack: string }): VNode {
  const view = useView("releases", { stack });
  const mayRead = useDenial("deploy", stack) === undefined;
  const columns: readonly Column<ReleaseRow>[] = [
    {
      title: "Release",
      class: "nowrap",
      cell: ({ number }) =>
        mayRead ? (
          <Link to={`${pathOf("stacks", stack, "file")}?version=${number}`}>Release {number}</Link>
        ) : (
          `Release ${number}`
        ),
    },
    { title: "State", cell: ({ status }) => <Badge {...status} /> },
    { title: "Created", class: "nowrap", cell: ({ atMs }) => <Time atMs={atMs} /> },
    { title: "By", cell: ({ author }) => author },
    { title: "Commit", class: "mono", cell: ({ commit }) => commit },
    {
      title: "Change",
      class: "wide",
      cell: ({ change, message }) => (message === "" ? change : `${change}: ${message}`),
    },
    {
      title: "Actions",
      class: "nowrap",
      cell: ({ canRestore, isRollbackTarget, number }) =>
        canRestore && (
          <ActionButton
            title={`Roll back ${stack} to release ${number}`}
            label={`Roll back to ${number}`}
            confirm="Roll back"
            class={isRollbackTarget ? "small primary" : "small"}
            stack={stack}
            kind="rollback-stack"
            form={(frame) => <RollbackForm stack={stack} to={number} frame={frame} />}
          />
        ),
    },
  ];
  const promote = (
    <ActionButton
      title={`Promote to ${stack}`}
      label="Promote from another stack"
      confirm="Promote"
      stack={stack}
      kind="promote-stack"
      form={(frame) => <PromoteForm stack={stack} frame={frame} />}
    />
  );
  return (
    <Loaded view={view}>
      {(rows) => (
        <Card title="Releases" actions={promote} isFlush>
          <Table
            label="Releases"
            columns={columns}
            rows={rows}
            keyOf={({ number }) => `${number}`}
            empty={<Empty icon="stack" title="The stack has no releases" />}
          />
        </Card>
      )}
    </Loaded>
  );
}

function RollbackForm({ frame, stack, to }: FormProps & { readonly to: number }): VNode {
  const [message, setMessage] = useState("");
  const [restored, setRestored] = useState({ withSecrets: false, withVariables: false });
  const option = (name: keyof typeof restored, noun: string): VNode => (
    <label class="action-check">
      <input
        type="checkbox"
        checked={restored[name]}
        onChange={(event) => setRestored({ ...restored, [name]: event.currentTarget.checked })}
      />
      Also restore the {noun} that the release had
    </label>
  );
  return frame(
    <>
      <Field label="Message" hint="Optional. The list of releases shows it." value={message} onInput={setMessage} />
      {option("withSecrets", "secrets")}
      {option("withVariables", "variables")}
    </>,
    { kind: "rollback-stack", stack, to, message, ...restored },
  );
}

function PromoteForm({ frame, stack }: FormProps): VNode {
  const [from, setFrom] = useState("");
  const [message, setMessage] = useState("");
  return frame(
    <>
      <Field
        label="From stack"
        hint={`${stack} gets the images that this stack runs, and keeps its own settings.`}
        isRequired
        value={from}
        onInput={setFrom}
      />
      <Field
        label="Message"
        hint="The default is that of the other stack's release."
        value={message}
        onInput={setMessage}
      />
    </>,
    from.trim() === "" ? undefined : { kind: "promote-stack", stack, from: from.trim(), message },
  );
}
