// The entry point of the dashboard's page.

import "./styles/theme.css";
import "./styles/base.css";
import "./styles/components.css";
import { render } from "preact";
import { connection } from "./connection/connection.ts";
import { App } from "./shell/app.tsx";

connection.start();
render(<App />, document.body);
