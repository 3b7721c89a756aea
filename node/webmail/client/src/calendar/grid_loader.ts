// Loads grid.js when the first grid is shown.

import { OnDemand, specified } from "../core";
import type * as Library from "./grid_library";

export type GridLibrary = typeof Library;

export const gridLibrary = new OnDemand("grid.js", (module) => specified<GridLibrary>(module));
