import java.io.BufferedReader;
import java.io.ByteArrayOutputStream;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.util.Arrays;
import java.util.Base64;

/**
 * Runs Kafka's command-line tools in one JVM. Each input line is a class name and its arguments, separated by tabs.
 * Each output line is the tool's exit status and, in Base64, what it printed.
 */
public class Tools {
    private static Integer status;
    private static int length; // of the output when the tool exited

    /** Unwinds a tool that exits. Tools catch Throwable and exit again, so the first status counts. */
    private static final class Exited extends Error {
        Exited() {
            super(null, null, false, false);
        }
    }

    public static void main(String[] args) throws Exception {
        PrintStream results = System.out;
        ByteArrayOutputStream printed = new ByteArrayOutputStream();
        System.setOut(new PrintStream(printed, true));
        System.setErr(System.out);
        org.slf4j.LoggerFactory.getLogger(Tools.class); // prints its start-up notice now
        org.apache.kafka.common.utils.internals.Exit.setExitProcedure((code, message) -> {
            if (status == null) {
                status = code;
                length = printed.size();
            }
            throw new Exited();
        });
        BufferedReader commands = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = commands.readLine()) != null; ) {
            String[] words = line.split("\t");
            printed.reset();
            status = null;
            try {
                var main = Class.forName("org.apache.kafka.tools." + words[0]).getMethod("main", String[].class);
                main.invoke(null, (Object) Arrays.copyOfRange(words, 1, words.length));
            } catch (InvocationTargetException e) {
                if (!(e.getCause() instanceof Exited)) {
                    e.getCause().printStackTrace();
                    status = 1;
                    length = printed.size();
                }
            }
            byte[] output = Arrays.copyOf(printed.toByteArray(), status == null ? printed.size() : length);
            results.println((status == null ? 0 : status) + " " + Base64.getEncoder().encodeToString(output));
        }
    }
}
