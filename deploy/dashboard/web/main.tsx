// The entry point of the dashboard's page.

import "./styles/theme.css";
import "./styles/base.css";
import "./styles/components.css";
import { render } from "preact";
import { connection } from "./connection/connection.ts";
import { cliLogin, isCallback } from "./connection/sso.ts";
import { App } from "./shell/app.tsx";
import { SignedOut } from "./shell/signed-out.tsx";

connection.start();
render(isCallback || cliLogin !== "" ? <SignedOut reason="" /> : <App />, document.body);
