import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.concurrent.ThreadLocalRandom;

/** The lines that a program exchanges with the load generator. programs.go describes them. */
class Pipe {
  private static final int STAMP_SIZE = 16;
  private static final PrintStream events = System.out;

  interface Sender {
    void send(String stamp, byte[] body) throws Exception;
  }

  /** Keeps whatever the libraries print out of the events. */
  static void open() {
    System.setOut(System.err);
  }

  /** Gives the sender a message of this size for each line of the input. */
  static void sendAll(int size, Sender sender) throws Exception {
    var lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.US_ASCII));
    for (String stamp = lines.readLine(); stamp != null; stamp = lines.readLine()) {
      var body = new byte[size];
      ThreadLocalRandom.current().nextBytes(body);
      System.arraycopy(stamp.getBytes(StandardCharsets.US_ASCII), 0, body, 0, STAMP_SIZE);
      sender.send(stamp, body);
    }
  }

  /** Reports the outcome of a send. The error is null if it was acknowledged. */
  static void published(String stamp, Exception error) {
    if (error == null) {
      events.println("acknowledged " + stamp);
    } else {
      events.println("failed " + stamp + " " + error.toString().replace('\n', ' '));
    }
  }

  static void received(byte[] body) {
    events.println("received " + new String(body, 0, STAMP_SIZE, StandardCharsets.US_ASCII));
  }
}
