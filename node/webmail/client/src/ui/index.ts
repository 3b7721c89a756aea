// The design system. Its style sheets come first in the bundle, so that those of other folders override them.

import "./base.css";
import "./controls.css";
import "./display.css";
import "./layers.css";
import "./layout.css";
import "./time.css";

export * from "./button";
export * from "./dialog";
export * from "./display";
export * from "./fields";
export * from "./icon";
export * from "./layout";
export * from "./menu";
export { placeToastHost } from "./modal";
export * from "./month";
export * from "./on_demand";
export * from "./popover";
export * from "./questions";
export * from "./time_fields";
export * from "./toast";
export * from "./waiting";
