// The view of a PDF. docs/develop/decisions.md#pdfs explains where the file is read.

import { extraView } from "../ui";

export const PdfView = extraView((loaded) => loaded.PdfView);
