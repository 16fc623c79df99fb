package purgelab;

import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import javax.xml.parsers.DocumentBuilderFactory;
import org.w3c.dom.Document;
import org.w3c.dom.Element;
import org.w3c.dom.Node;
import tla2sany.drivers.SANY;
import tla2sany.modanalyzer.SpecObj;
import tla2sany.semantic.ModuleNode;
import tla2sany.xml.SymbolContext;
import util.SimpleFilenameToStream;

/** Writes the elements of SANY's XML export, without the indentation and the validation that make its command slow. */
final class SyntaxTree {
    private final StringBuilder out = new StringBuilder();

    /** Returns 0, or 1 if the module has errors. */
    static int export(String module, String file) throws Exception {
        SpecObj spec = new SpecObj(module, new SimpleFilenameToStream());
        SANY.frontEndMain(spec, module, new PrintStream(new ByteArrayOutputStream()));
        if (spec.getErrorLevel() != 0 || !spec.getParseErrors().isSuccess() || !spec.getSemanticErrors().isSuccess()
                || !spec.getGlobalContextErrors().isSuccess() || spec.getExternalModuleTable().getRootModule() == null) {
            return 1;
        }
        Document document = DocumentBuilderFactory.newDefaultInstance().newDocumentBuilder().newDocument();
        document.setStrictErrorChecking(false);
        SymbolContext symbols = new SymbolContext();
        Element root = document.createElement("modules");
        for (ModuleNode node : spec.getExternalModuleTable().getModuleNodes()) {
            root.appendChild(node.export(document, symbols));
        }
        root.insertBefore(symbols.getContextElement(document), root.getFirstChild());
        root.appendChild(document.createElement("RootModule")).setTextContent(spec.getName());
        SyntaxTree tree = new SyntaxTree();
        tree.write(root);
        Files.write(Path.of(file), tree.out.toString().getBytes(StandardCharsets.UTF_8));
        return 0;
    }

    private void write(Node element) {
        out.append('<').append(element.getNodeName()).append('>');
        for (Node child = element.getFirstChild(); child != null; child = child.getNextSibling()) {
            if (child.getNodeType() == Node.ELEMENT_NODE) {
                write(child);
            } else {
                out.append(child.getNodeValue().replace("&", "&amp;").replace("<", "&lt;").replace(">", "&gt;").replace("\r", "&#13;"));
            }
        }
        out.append("</").append(element.getNodeName()).append('>');
    }
}
