// The page that deploys a pasted stack file. The text may hold secrets, so it is neither in the URL nor stored.

import "./actions.css";
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { STACK_FILE_BYTES_MAX } from "../../api/actions.ts";
import { Link, pathOf, usePastTime, useQuery } from "../router.tsx";
import { Card, Page } from "../ui/layout.tsx";
import { Empty } from "../ui/states.tsx";
import { Notice } from "../ui/status.tsx";
import { Field } from "./field.tsx";
import { Review } from "./review.tsx";
import { useAction } from "./use-action.ts";

const EXAMPLE = `services:
  web:
    image: nginx:\${TAG:-alpine}
    ports: ["8080:80"]
    deploy:
      replicas: 2`;

export function DeployPage(): VNode {
  const [stack, setStack] = useQuery("stack");
  const [file, setFile] = useState("");
  const [variables, setVariables] = useState("");
  const [prune, setPrune] = useState(false);
  const control = useAction();
  const { result, stage } = control.state;
  const name = stage === "editing" ? "" : stack.trim();
  const isTooLarge = new Blob([file]).size > STACK_FILE_BYTES_MAX;
  const submit = (event: Event): void => {
    event.preventDefault();
    control.plan({ kind: "deploy", stack: stack.trim(), file, variables, prune });
  };
  const form = (
    <form onSubmit={submit}>
      <div class="action-body rows">
        <Field label="Stack name" hint="An existing stack is updated." isRequired value={stack} onInput={setStack} />
        <Field
          label="Stack file"
          hint="A Compose file that needs no local files: no build, env_file, include, or secrets and configs from files."
          placeholder={EXAMPLE}
          rows={16}
          isRequired
          value={file}
          onInput={setFile}
        />
        {isTooLarge && (
          <Notice tone="error">
            The file is larger than {STACK_FILE_BYTES_MAX / 1024} KiB. Deploy it with the CLI.
          </Notice>
        )}
        <Field
          label="Variables"
          hint="Optional values for ${NAME} in the file: one NAME=VALUE per line, without quotes."
          rows={2}
          value={variables}
          onInput={setVariables}
        />
        <label class="action-check">
          <input type="checkbox" checked={prune} onChange={(event) => setPrune(event.currentTarget.checked)} />
          Remove the stack's services that are not in this file
        </label>
      </div>
      <footer class="action-footer">
        <button type="submit" class="primary" disabled={isTooLarge}>
          Review
        </button>
      </footer>
    </form>
  );
  const review = (
    <Review control={control} confirm="Deploy" hasForm>
      {stage === "ended" && result?.kind !== "rejected" && (
        <button type="button" onClick={control.edit}>
          Edit the file
        </button>
      )}
      {(stage === "accepted" || (stage === "ended" && result?.kind !== "rejected")) && (
        <Link class="button primary" to={pathOf("stacks", name)}>
          Open the stack
        </Link>
      )}
    </Review>
  );
  const past = (
    <Empty icon="timeline" title="This page shows a past time">
      Return to the present to deploy a stack.
    </Empty>
  );
  const isPast = usePastTime() !== undefined;
  return (
    <Page title={name === "" ? "Deploy a stack" : `Deploy ${name}`} parents={[{ label: "Stacks", to: "/stacks" }]}>
      <div class="action-deploy">
        <Card isFlush>{isPast ? past : stage === "editing" ? form : review}</Card>
      </div>
    </Page>
  );
}
