// The variables that the cluster stores for a stack.

import type { VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import { ActionButton } from "../../actions/button.tsx";
import { Field } from "../../actions/field.tsx";
import type { Frame } from "../../actions/form.tsx";
import { openStream, useView } from "../../connection/calls.ts";
import { useDenial } from "../../permissions.ts";
import { Card } from "../../ui/layout.tsx";
import { Empty, Loaded } from "../../ui/states.tsx";
import { Notice } from "../../ui/status.tsx";
import { type Column, Table } from "../../ui/table.tsx";

interface Variable {
  readonly stack: string;
  /** Empty for a new one. */
  readonly name: string;
}

/** A value does not stay on an unattended screen. */
const SHOWN_MS = 30_000;

export function VariablesTab({ stack }: { readonly stack: string }): VNode {
  if (useDenial("deploy", stack) === undefined) return <Variables stack={stack} />;
  return <Notice tone="neutral">Only admins and the stack's deployers can read its variables.</Notice>;
}

function Variables({ stack }: { readonly stack: string }): VNode {
  const view = useView("stackVariables", { stack });
  const release = useView("releases", { stack }).value?.[0];
  const columns: readonly Column<string>[] = [
    { title: "Name", class: "mono", cell: (name) => name },
    {
      title: "Value",
      class: "wide",
      cell: (name) => <Value release={`${release?.number} ${release?.status.label}`} stack={stack} name={name} />,
    },
    {
      title: "Actions",
      class: "nowrap",
      cell: (name) => (
        <div class="actions">
          <SetButton stack={stack} name={name} />
          <ActionButton
            title={`Delete variable ${name}`}
            confirm="Delete"
            class="small"
            stack={stack}
            action={{ kind: "stack-variable", stack, name, value: null }}
          />
        </div>
      ),
    },
  ];
  const empty = (
    <Empty icon="stack" title="No variables are stored" command={`tsswarm env import -p ${stack}`}>
      Stored variables take the place of the local .env in every deploy.
    </Empty>
  );
  return (
    <Loaded view={view}>
      {(names) => (
        <Card title="Variables" actions={<SetButton stack={stack} name="" />} isFlush>
          <Table label="Variables" columns={columns} rows={names ?? []} keyOf={(name) => name} empty={empty} />
        </Card>
      )}
    </Loaded>
  );
}

/** It is read again when `release` changes. */
function Value({ name, release, stack }: Variable & { readonly release: string }): VNode {
  const [isShown, setIsShown] = useState(false);
  const [shown, setShown] = useState<VNode>();
  useEffect(() => {
    if (!isShown) return undefined;
    const { close } = openStream(
      "variableValue",
      { stack, name },
      {
        onItem: (value) => setShown(<code>{value}</code>),
        onEnd: (error) => error && setShown(<span role="alert">{error.message}</span>),
      },
    );
    const timer = setTimeout(() => setIsShown(false), SHOWN_MS);
    return () => {
      close();
      clearTimeout(timer);
      setShown(undefined);
    };
  }, [isShown, release]);
  const verb = isShown ? "Hide" : "Show";
  return (
    <>
      <button type="button" class="small" aria-label={`${verb} ${name}`} onClick={() => setIsShown(!isShown)}>
        {verb}
      </button>{" "}
      {shown}
    </>
  );
}

function SetButton({ name, stack }: Variable): VNode {
  return (
    <ActionButton
      title={name === "" ? `Add a variable to ${stack}` : `Change variable ${name}`}
      label={name === "" ? "Add variable" : "Change"}
      confirm="Save"
      class={name === "" ? "" : "small"}
      stack={stack}
      kind="stack-variable"
      form={(frame) => <SetForm stack={stack} name={name} frame={frame} />}
    />
  );
}

function SetForm({ frame, name: known, stack }: Variable & { readonly frame: Frame }): VNode {
  const [name, setName] = useState(known);
  const [value, setValue] = useState<string>();
  // An untouched field must not empty a password.
  const isComplete = name !== "" && (known === "" || value !== undefined);
  return frame(
    <>
      {known === "" && <Field label="Name" isRequired value={name} onInput={(text) => setName(text.trim())} />}
      <Field label="Value" hint="Write it without quotes." rows={2} value={value ?? ""} onInput={setValue} />
    </>,
    isComplete ? { kind: "stack-variable", stack, name, value: value ?? "" } : undefined,
  );
}
